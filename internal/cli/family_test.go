//go:build ci

package cli_test

import (
	"context"
	"encoding/json"
	"errors"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/runtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

var clis = []string{"cli", "remote-cli"}

// sleeper starts the task "sleeper", which continues as new once and then sleeps.
func (s *served) sleeper() (first protocol.RunID) {
	s.t.Helper()
	first = runtest.Start(s.t, s.Scene, workflow.Define("sleeper", func(ctx context.Context, run *workflow.Run, _ json.RawMessage) (any, error) {
		if string(run.RawInput()) != "1" {
			return nil, workflow.ContinueAsNew(1)
		}
		return nil, run.Sleep(ctx, "nap", time.Hour)
	}))
	s.Until("the next run", func() bool { return s.activeRun("sleeper") != first.String() })
	return first
}

func TestCancelAcceptsATask(t *testing.T) {
	t.Parallel()
	for _, via := range clis {
		s := serve(t)
		first := s.sleeper()
		s.expect(via, "run cancel --reason test "+first.String(), 409)
		s.expect(via, "run cancel --reason test sleeper", 200, s.activeRun("sleeper")+"\tcancelled")
		s.expect(via, "run cancel --reason test sleeper", 409, "cancelled")
		s.expect(via, "run cancel --reason test absent", 404, `"absent": not found`)

		const uuid = "01a22fc4-1dcf-706b-967d-6e75ee0e4e1d"
		s.expect(via, "task create -f "+s.file("task.yaml", "{task_id: "+uuid+", workflow: other}"), 200)
		s.expect(via, "run cancel --reason test "+uuid, 200, s.activeRun(uuid))
	}
}

func TestRetryReportsOrKeepsUnreceivedSignals(t *testing.T) {
	t.Parallel()
	s := serve(t)
	s.sleeper()
	cancelWithSignals := func() (run string) {
		s.expect("cli", "run signal sleeper paid", 200)
		run = s.activeRun("sleeper")
		s.expect("api", `/tasks/sleeper/cancel {"reason":"test"}`, 200, run)
		return run
	}
	for _, via := range clis {
		run := cancelWithSignals()
		s.expect(via, "run show sleeper", 200, "unreceived     paid (1)")
		s.expect("api", "/runs/"+run, 200, `"unreceived_signals":{"paid":1}`)
		s.expect("console", "/runs/"+run, 200, "Unreceived signals", "paid (1)")
		s.expect(via, "task retry sleeper --reason test -o json", 200, "paid (1)", "--keep-signals", `"paid": 1`)
	}
	s.expect("cli", "doctor --ledger", 200, "signal-unreceived")
	requests := map[string]string{"api": `/tasks/sleeper/retry {"keep_signals":true,"reason":"test"}`, "console": "/retry task=sleeper&keep_signals=1&reason=test"}
	for _, via := range clis {
		requests[via] = "task retry sleeper --reason test --keep-signals"
	}
	for via, request := range requests {
		run := cancelWithSignals()
		s.expect(via, request, 200, "!left unreceived")
		s.expect("api", "/runs/"+run, 200, "!unreceived_signals")
	}
}

func TestCancelNamesStandingEffects(t *testing.T) {
	t.Parallel()
	for _, via := range clis {
		s := serve(t)
		hold := workflow.Define("hold", func(ctx context.Context, run *workflow.Run, _ int) (struct{}, error) {
			tool := workflow.Tool[int, struct{}]{Name: "pay", Compensate: &workflow.Compensation{Tool: "pay", Request: 0}}
			return tool.Call(ctx, run, "seat", 1)
		})
		id := runtest.Start(t, s.Scene, workflow.Define("trip", func(ctx context.Context, run *workflow.Run, _ json.RawMessage) (any, error) {
			if _, err := hold.Call(ctx, run, "flight", 1); err != nil {
				return nil, err
			}
			return nil, run.Sleep(ctx, "nap", time.Hour)
		}), hold)
		runtest.Await(t, s.Scene, id, "sleeping")
		op := s.Text(`SELECT operation_id FROM leasehold.tool_operations`)
		s.expect(via, "run cancel --reason test trip -o json", 200, "not compensated: "+op+" (pay, succeeded)", `"standing_effects"`)
		s.expect(via, "run show trip", 200, "standing       "+op)
		s.expect("api", "/runs/"+id.String(), 200, `"standing_effects"`, op, `!"standing":`)
		s.expect("console", "/runs/"+id.String(), 200, "not compensated", op)
		s.expect("cli", "doctor --ledger", 200, "standing-effect", op)
	}
}

func TestRetryOfAHandledChildNeedsRepeatEffects(t *testing.T) {
	t.Parallel()
	s := serve(t)
	broken := workflow.Define("broken", func(context.Context, *workflow.Run, int) (int, error) {
		return 0, workflow.Fail(errors.New("no stock"))
	})
	id := runtest.Start(t, s.Scene, workflow.Define("parent", func(ctx context.Context, run *workflow.Run, _ json.RawMessage) (any, error) {
		_, _ = broken.Call(ctx, run, "first", 1)
		return "fell back", nil
	}), broken)
	child := string(protocol.ChildTaskID(id, "first"))
	ended := func() bool { return s.Text(`SELECT count(*)::text FROM leasehold.worker_leases`) == "0" }
	s.Until("the end of the parent", ended)
	s.expect("cli", "task retry --workflow broken --reason test", 409, "skipped", "has acted on the failure")
	s.expect("cli", "task retry "+child+" --repeat-effects", 422, "reason")
	for via, request := range map[string][2]string{
		"cli":        {"task retry " + child + " --reason test", " --repeat-effects"},
		"remote-cli": {"task retry " + child + " --reason test", " --repeat-effects"},
		"console":    {"/retry reason=test&task=" + child, "&repeat_effects=1"},
	} {
		s.expect(via, request[0], 409, "has acted on the failure", "--repeat-effects", "!operation show")
		s.expect(via, request[0]+request[1], 200)
		s.Until("the end of the child", ended)
	}
}
