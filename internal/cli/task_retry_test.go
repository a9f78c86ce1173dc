//go:build ci

package cli_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/runtest"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func TestRetryOfACompensatedTaskNamesTheFlagsThatWork(t *testing.T) {
	t.Parallel()
	s := serve(t)
	id := runtest.Start(t, s.Scene, workflow.Define("trip", func(ctx context.Context, run *workflow.Run, _ struct{}) (int, error) {
		pay := workflow.Tool[int, struct{}]{Name: "pay", Compensate: &workflow.Compensation{Tool: "pay", Request: 0}}
		if _, err := (workflow.Tool[int, struct{}]{Name: "pay"}).Call(ctx, run, "fee", 2); err != nil {
			return 0, err
		}
		if _, err := pay.Call(ctx, run, "seat", 1); err != nil {
			return 0, err
		}
		return 0, workflow.Fail(errors.New("no hotel"))
	}))
	runtest.Await(t, s.Scene, id, "failed")
	run := id.String()
	const flags = "--fresh --repeat-effects --reason"
	fee := "default/" + run + "/fee/1"
	pages := []string{"/runs/" + run, "/tasks/trip"}
	const retryPage = "/tasks/trip?retry=1"

	s.expect("remote-cli", "task retry trip", 422, "needs --reason")

	// No worker has the compensation workflow, so that task stays pending.
	for _, via := range clis {
		s.expect(via, "task retry trip --reason test", 409, "compensate/"+run, "has not succeeded", "!--repeat-effects")
	}
	for _, page := range pages {
		s.expect("console", page, 200, retryPage, "!has not succeeded")
	}
	s.expect("console", retryPage, 200, `!action="/retry"`, "has not succeeded")

	seat := "default/" + run + "/seat/1"
	s.expect("cli", "run cancel compensate/"+run, 200)
	for _, via := range clis {
		s.expect(via, "operation list --undo-failed", 200, seat)
		s.expect(via, "run show trip", 200, "undo failed", "operation settle "+seat, "!compensated by")
		s.expect(via, "operation settle "+seat+" --give-up --external x --reason test", 422, "cannot be combined")
	}
	for _, page := range append(pages, "/inbox?show=undo_failed", "/operations/"+seat) {
		s.expect("console", page, 200, `bad">undo failed`)
	}
	s.expect("console", "/decide act=settle&revision=2&external=ticket&reason=test&operation="+seat, 200)
	s.rewrite(`UPDATE leasehold.agent_runs SET status = 'succeeded', result = 'null', finished_at = now() WHERE status = 'pending'`)
	for _, via := range clis {
		s.expect(via, "task retry trip --reason test", 409, "cannot resume", "leasehold task retry trip --fresh --reason test", "!--repeat-effects")
		s.expect(via, "task retry trip --fresh --reason test", 409, "would be repeated: "+fee, "task retry trip "+flags+" test", "!"+seat, "!resume")
		s.expect(via, "task retry trip --fresh --dry-run", 409, "fee\tsend_again\tpay\trepeats an effect", "!seat\tsend_again\tpay\trepeats", fee, flags)
		s.expect(via, "task retry trip --fresh --repeat-effects --dry-run -o json", 200, `"total_repeats"`, fee)
	}
	s.expect("console", retryPage, 200, `type="hidden" name="fresh"`, `name="repeat_effects" value="1" required`, "repeats an effect", fee, "!--repeat-effects")
	s.expect("cli", "task retry trip "+flags+" test", 200)
	s.expect("console", "/runs/"+run, 200, "!"+retryPage)
	s.expect("console", retryPage, 200, `!action="/retry"`)
}

func TestUnclearRetryIsRefusedWithTheCommandThatWorks(t *testing.T) {
	t.Parallel()
	for via, retry := range map[string]string{
		"cli": "task retry batch --step quote", "remote-cli": "task retry batch --step quote --reason test",
		"console": "/retry task=batch&step=&step=quote&reason=test",
	} {
		s := serve(t)
		var repaired atomic.Bool
		id := runtest.Start(t, s.Scene, workflow.Define("batch", func(ctx context.Context, run *workflow.Run, _ struct{}) (int, error) {
			_, quoteErr := workflow.Do(ctx, run, "quote", func(context.Context) (int, error) {
				return 0, map[bool]error{false: errors.New("closed")}[repaired.Load()]
			})
			_, err := workflow.Tool[int, struct{}]{Name: "pay"}.Call(ctx, run, "rent", 1)
			return 0, errors.Join(quoteErr, err)
		}))
		runtest.Await(t, s.Scene, id, "failed")
		repaired.Store(true)
		if via == "console" {
			s.expect(via, "/tasks/batch?retry=1", 200, `name="repeat" value="quote"`, "followed by rent", `!action="/retry"`)
			s.expect(via, "/tasks/batch?repeat=&repeat=quote", 200, "run again", "reuse", `name="step" value="quote"`)
		} else {
			s.expect(via, "task retry batch --reason test", 409, "followed by rent", "leasehold task retry batch --step= --reason test")
			s.expect(via, "task retry batch --dry-run", 409, "unclear", "rent\treuse")
			s.expect(via, "task retry batch --dry-run --step=", 200, "quote\tkeep_failure")
			s.expect(via, "task retry batch --dry-run --step quote", 200, "quote\trun_again", "followed by [rent]")
			s.expect(via, "task retry batch --step rent --reason test", 422, "not a failed step")
		}
		s.expect(via, retry, 200)
		task, err := s.Operator.GetTask(t.Context(), "batch")
		if err != nil {
			t.Fatal(err)
		}
		runtest.Await(t, s.Scene, task.ActiveRunID, "succeeded")
	}
}

func TestTaskThatSentAnAlertFinishesByTheGuide(t *testing.T) {
	t.Parallel()
	s := serve(t)
	var repaired atomic.Bool
	id := runtest.Start(t, s.Scene, workflow.Define("order", func(ctx context.Context, run *workflow.Run, _ struct{}) (int, error) {
		_, err := workflow.Do(ctx, run, "ship", func(context.Context) (int, error) {
			return 0, map[bool]error{false: errors.New("closed")}[repaired.Load()]
		})
		if err != nil {
			_, _ = workflow.Tool[int, struct{}]{Name: "pay"}.Call(ctx, run, "alert", 1)
		}
		return 0, err
	}))
	runtest.Await(t, s.Scene, id, "failed")
	repaired.Store(true)
	s.expect("cli", "task retry --workflow order --reason test", 409, "skipped", "was followed by alert.")
	s.expect("cli", "task retry order --step ship --reason test", 200)
	s.Until("the run is blocked", func() bool { return s.Text(`SELECT count(*)::text FROM leasehold.blocked_runs()`) == "1" })
	s.expect("cli", "run blocked", 200, "alert")
	s.expect("cli", "run continue order --reason test", 200)
	task, err := s.Operator.GetTask(t.Context(), "order")
	if err != nil {
		t.Fatal(err)
	}
	runtest.Await(t, s.Scene, task.ActiveRunID, "succeeded")
}
