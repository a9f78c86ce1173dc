//go:build ci

package cli_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/cli"
	"github.com/leasehold/leasehold/internal/testutil/runtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
	plans "github.com/leasehold/leasehold/pkg/workflow/plan"
)

func (s *served) expectQuestions(texts ...string) {
	s.t.Helper()
	for via, request := range map[string]string{"cli": "run questions", "remote-cli": "run questions", "api": "/inbox/questions", "console": "/inbox"} {
		s.expect(via, request, 200, texts...)
	}
}

func TestQuestionIsAnsweredAndItsTaskContinues(t *testing.T) {
	t.Parallel()
	s := serve(t)
	id := runtest.Review(t, s.Scene)
	run, child := id.String(), s.activeRun(string(protocol.ChildTaskID(id, "reserve")))
	s.expectQuestions("Refund 49 EUR", "approved")
	s.expect("console", "/inbox", 200, "<title>(1)")
	s.expectRunViews(run, "Refund 49 EUR", "paid from DE-4711", child)
	s.expect("remote-cli", "run show "+child, 200, "parent         "+run)
	s.expect("console", "/runs/"+child, 200, `href="/runs/`+run)

	s.expect("cli", `run signal review approval --data {"aproved":true}`, 200)
	runtest.Await(t, s.Scene, id, "waiting for signal")
	s.expectQuestions("aproved")
	early := "run signal review close --key k --data @" + s.file("data.json", "\ufeff\"out of stock\"\r\n")
	s.expect("cli", early, 200, "sent")
	s.expect("remote-cli", early, 200, "duplicate")
	s.expectSteps("review", "reserve child succeeded, ask signal waiting, withdrawn signal waiting, limit sleep waiting, signal buffered")

	answer := "/runs/" + run + `/signal name=approval&question=ask&data={"approved":true}&reason=fine`
	s.expect("console", answer, 200, "Signal sent")
	s.expect("console", answer, 409)
	s.expectQuestions("!Refund")
	code, out, messages := s.as("vera", "run", "watch", run, "--interval", "100ms")
	next := s.activeRun("review")
	if code != cli.ExitRunFailed || !strings.Contains(out, "run\t"+next) || !strings.Contains(messages, "out of stock") {
		t.Errorf("watch: exit code %d\n%s%s", code, out, messages)
	}

	s.archive()
	s.expectSteps(run, "reserve child succeeded, ask signal succeeded, withdrawn signal cancelled, limit sleep cancelled, decide select succeeded, continue_as_new succeeded")
	s.expectRunViews(run, "sent by otto", "ask was first", "approved", child, next)
	s.expectSteps("review", "end signal succeeded")
	s.expect("cli", "run show review", 200, "continues      "+run)
}

func TestSignalThatIsNotJSONGetsTheExpectedShape(t *testing.T) {
	t.Parallel()
	s := serve(t)
	runtest.Review(t, s.Scene)
	for _, via := range []string{"cli", "remote-cli"} {
		s.expect(via, "run signal review approval --data yes", 422, `is not valid JSON. The question expects an answer like {"approved":false}`)
		s.expect(via, "run signal review withdraw --data sorry", 422, "Put text in double quotes")
	}
}

func TestHiddenFieldsAreMaskedAcrossParentAndChild(t *testing.T) {
	t.Parallel()
	s := serve(t)
	id := runtest.Review(t, s.Scene)
	s.rewrite(`UPDATE leasehold.tool_operations SET capabilities = capabilities || '{"hidden": {"request": ["/account"]}}'`)
	s.expectRunViews(id.String(), "reserve", "!DE-4711")
	s.expectQuestions("approval", "!DE-4711")
	// Now only the parent has a hidden field.
	s.rewrite(`UPDATE leasehold.tool_operations SET run_id = '` + id.String() + `'`)
	s.expect("cli", "run show -o json "+string(protocol.ChildTaskID(id, "reserve")), 200, "!DE-4711")
}

func TestStepsShowSignalTimeoutsAndChildren(t *testing.T) {
	t.Parallel()
	s := serve(t)
	broken := workflow.Define("broken", func(context.Context, *workflow.Run, int) (int, error) {
		return 0, workflow.Fail(errors.New("no stock"))
	})
	id := runtest.Start(t, s.Scene, workflow.Define("parent", func(ctx context.Context, run *workflow.Run, _ json.RawMessage) (any, error) {
		limited, cancel := context.WithTimeout(ctx, time.Hour)
		defer cancel()
		_, _ = workflow.Signal[int]("reply").Receive(limited, run, "wait")
		_, _ = broken.Call(ctx, run, "first", 1)
		return workflow.Child[int, int]("no-worker").Call(ctx, run, "second", 2)
	}), broken)
	runtest.Await(t, s.Scene, id, "waiting for signal reply")
	if wait := s.expectSteps("parent", "wait signal waiting")[0]; wait.WakeAt.IsZero() {
		t.Errorf("the wait has no timeout: %+v", wait)
	}
	s.rewrite(`UPDATE leasehold.run_journal SET payload = '{"note": {"timeout_ms": 0}}' WHERE payload -> 'note' ? 'timeout_ms';
		UPDATE leasehold.run_queue SET ready = true, available_at = now()`)
	s.Until("the second child", func() bool { return s.Text(`SELECT count(*)::text FROM leasehold.child_tasks`) == "2" })
	runtest.Await(t, s.Scene, id, "waiting for 1 child task(s)")
	s.expectSteps("parent", "wait signal failed, first child failed, second child waiting")
	s.expectRunViews(id.String(), "deadline exceeded", "no stock")
	s.expect("cli", "task retry --status failed --dry-run", 200, "0 run(s) match")
	s.expect("cli", "task retry --workflow broken --dry-run", 200, "1 run(s) match")
}

func TestPaginationListsEachPlanQuestionOnce(t *testing.T) {
	t.Parallel()
	s := serve(t)
	runtest.Start(t, s.Scene, plans.New())
	tasks := []string{`- {task_id: silent, workflow: plan, input: {steps: [{id: ask, signal: go}]}}`}
	for i := range 51 {
		tasks = append(tasks, fmt.Sprintf(`- {task_id: t%d, workflow: plan, input: {steps: [{id: ask, signal: go, question: ship-%d}]}}`, i, i))
	}
	s.expect("cli", "task create -f "+s.file("tasks.yaml", strings.Join(tasks, "\n")), 200)
	s.Until("all runs wait", func() bool { return s.Text(`SELECT count(*)::text FROM leasehold.run_waits`) == "52" })
	s.expectSteps("silent", "ask signal waiting")
	for via, request := range map[string]string{"remote-cli": "run questions", "api": "/inbox/questions?", "console": "/inbox"} {
		rows := s.walk(via, request, `ship-\d+`)
		for i := range 51 {
			if n := rows[fmt.Sprint("ship-", i)]; n != 1 {
				t.Errorf("%s lists question %d %d times", via, i, n)
			}
		}
	}
}

func TestSignalStartsItsTask(t *testing.T) {
	t.Parallel()
	s := serve(t)
	for _, via := range []string{"cli", "remote-cli"} {
		start := func(definition string) string {
			return "run signal " + via + " item --key k --start " + s.file("task.json", strings.ReplaceAll(definition, "ID", via))
		}
		s.expect(via, start(`{"task_id": "ID", "workflow": "plan", "input": {"steps": [{"id": "a"}]}}`), 422, "steps[0]")
		s.expect(via, start(`{"task_id": "other", "workflow": "cart"}`), 422, "--start: task_id")
		s.expect(via, start(`[{"task_id": "ID", "workflow": "cart"}, {"task_id": "other", "workflow": "cart"}]`), 422, "one task")
		s.expect(via, start(`{"task_id": "ID", "workflow": "cart", "input": 12345678901234567890, "concurrency_key": "c"}`), 200, "sent")
		s.expect(via, start(`{"task_id": "ID", "workflow": "cart", "input": 12345678901234567890, "concurrency_key": "c"}`), 200, "duplicate")
		s.expect(via, start(`{"task_id": "ID", "workflow": "cart"}`), 409, "different definition")
	}
	s.expect("api", `/tasks/api/signals {"name":"item","start":{"task_id":"api","workflow":"cart","priority":"x"}}`, 422, "body.start.priority")
	s.expect("api", `/tasks/api/signals {"name":"item","start":{"task_id":"other","workflow":"cart"}}`, 422, "body.start.task_id")
	s.expect("api", `/tasks/api/signals {"name":"item","start":{"task_id":"api","workflow":"plan","input":{"steps":[{"id":"a"}]}}}`, 422, "steps[0]")
	s.expect("api", `/runs/`+s.activeRun("cli")+`/signals {"name":"item","start":{"task_id":"cli","workflow":"cart"}}`, 422, "body.start")
	got := s.Text(`SELECT string_agg(concat_ws(' ', r.task_id, r.input, e.name), ', ' ORDER BY r.task_id)
		FROM leasehold.agent_runs r LEFT JOIN leasehold.run_events e USING (run_id) WHERE r.workflow = 'cart'`)
	if got != "cli 12345678901234567890 item, remote-cli 12345678901234567890 item" {
		t.Errorf("tasks and signals: %s", got)
	}
}
