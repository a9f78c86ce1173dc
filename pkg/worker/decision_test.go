package worker_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/compensation"
	"github.com/leasehold/leasehold/pkg/workflow/plan"
)

var echoTool = workflow.Tool[any, json.RawMessage]{Name: "echo"}

func callsEcho(step protocol.StepID) code {
	return func(ctx context.Context, r *workflow.Run) error {
		_, err := echoTool.Call(ctx, r, step, step)
		return err
	}
}

// alerts runs first, and makes another call before it returns the error.
func alerts(first code) code {
	return func(ctx context.Context, r *workflow.Run) error {
		err := first(ctx, r)
		if err != nil {
			_ = callsEcho("alert")(ctx, r)
		}
		return err
	}
}

func (s *stock) readWithPolicy(ctx context.Context, r *workflow.Run) error {
	_, err := workflow.Step(ctx, r, "stock", workflow.Policy{Attempts: 2, Backoff: time.Millisecond}, s.count)
	return err
}

func asChild(body code) workflow.Definition[int, int] {
	return workflow.Define("child", func(ctx context.Context, r *workflow.Run, _ int) (int, error) { return 0, body(ctx, r) })
}

func (s *shop) operations(step string) (ids []string) {
	s.t.Helper()
	const sql = `SELECT ARRAY(SELECT effect_version || ':' || status FROM leasehold.tool_operations WHERE step_id = $1 ORDER BY effect_version)`
	if err := s.admin.QueryRow(s.t.Context(), sql, step).Scan(&ids); err != nil {
		s.t.Fatal(err)
	}
	return ids
}

func TestOnlyADecisionUndoes(t *testing.T) {
	t.Parallel()
	down, huge := new(stock), strings.Repeat("x", protocol.MaxValueBytes)
	oversized := func(ctx context.Context, r *workflow.Run) error {
		_, err := workflow.Do(ctx, r, "report", func(context.Context) (string, error) { return huge, nil })
		return err
	}
	decides := func(body code) code {
		return func(ctx context.Context, r *workflow.Run) error { return workflow.Fail(body(ctx, r)) }
	}
	child := asChild(callsEcho("declined"))
	callsChild := func(ctx context.Context, r *workflow.Run) error {
		_, err := child.Call(ctx, r, "child", 0)
		return err
	}
	const undone = ""
	for name, c := range map[string]struct {
		next    code
		blocked string
	}{
		"a used-up policy":          {down.readWithPolicy, "step stock/2 has ended without a decision"},
		"a panic on purpose":        {func(context.Context, *workflow.Run) error { panic("sold out") }, "its attempts are used up"},
		"a used-up read":            {callsEcho("gone"), "step gone has ended without a decision"},
		"an alert, then the error":  {alerts(down.read), "it went on after a step's error"},
		"an alert, then a read":     {alerts(callsEcho("gone")), "it went on after a step's error"},
		"an oversized result":       {oversized, "a value is too large"},
		"an oversized continuation": {func(context.Context, *workflow.Run) error { return workflow.ContinueAsNew(huge) }, "the input of its next run"},
		"an oversized request":      {func(ctx context.Context, r *workflow.Run) error { return second(echoTool.Call(ctx, r, "x", huge)) }, "request is too large"},
		"an oversized input of child": {func(ctx context.Context, r *workflow.Run) error {
			return second(workflow.Child[string, int]("child").Call(ctx, r, "x", huge))
		}, "input is too large"},
		"a policy's timeout": {func(ctx context.Context, r *workflow.Run) error {
			return second(workflow.Step(ctx, r, "slow", workflow.Policy{Attempts: 1, Timeout: time.Millisecond}, func(ctx context.Context) (int, error) {
				<-ctx.Done()
				return 0, ctx.Err()
			}))
		}, "step slow has ended without a decision"},

		"Fail around a limit":        {decides(oversized), undone},
		"Fail around a used-up read": {decides(callsEcho("gone")), undone},
		"a rejection":                {callsEcho("declined"), undone},
		"an alert, then a rejection": {alerts(callsEcho("declined")), undone},
		"a child's rejection":        {callsChild, undone},
		"a rejection beside a used-up read": {func(ctx context.Context, r *workflow.Run) error {
			return second(workflow.All(ctx, r, echoTool.Start(ctx, r, "gone", 1), echoTool.Start(ctx, r, "declined", 1)))
		}, undone},
		"a durable timeout": {func(ctx context.Context, r *workflow.Run) error {
			ctx, cancel := context.WithTimeout(ctx, time.Millisecond)
			defer cancel()
			return second(workflow.Signal[int]("never").Receive(ctx, r, "wait"))
		}, undone},
		"Compensate, then the error": {func(ctx context.Context, r *workflow.Run) error {
			hold := workflow.Tool[int, int]{Name: "echo", Compensate: &workflow.Compensation{Tool: "echo", Request: 0}}
			return errors.Join(second(hold.Call(ctx, r, "hold", 1)), down.read(ctx, r), r.Compensate(ctx, "hold"))
		}, undone},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newShop(t, store.NewTask{})
			s.start(t, s.cfg, s.open(t, "worker", 2), afterCharge(c.next), child, compensation.New())
			want := 0
			if c.blocked == undone {
				s.awaitStatus(t, s.id, protocol.RunFailed)
				want = 1
			} else {
				s.blocked(c.blocked)
			}
			if got := s.undos(); got != want {
				t.Errorf("%d compensations have started, want %d", got, want)
			}
		})
	}
}

func second[T any](_ T, err error) error { return err }

func TestStepWithoutADecisionFailsARunWithNothingToUndo(t *testing.T) {
	t.Parallel()
	s := newShop(t, store.NewTask{})
	s.deploy(callsEcho("gone").workflow())
	s.ends(protocol.RunFailed)
}

func TestCodeThatHandlesAUsedUpStepGoesOn(t *testing.T) {
	t.Parallel()
	s := newShop(t, store.NewTask{})
	s.deploy(afterCharge(func(ctx context.Context, r *workflow.Run) error {
		if callsEcho("gone")(ctx, r) == nil {
			return nil
		}
		return callsEcho("fallback")(ctx, r)
	}))
	s.ends(protocol.RunSucceeded, "charge", "fallback")
	if got := s.operations("gone"); len(got) != 1 {
		t.Errorf("the call has the operations %q", got)
	}
}

func TestUsedUpPolicyIsTriedAgain(t *testing.T) {
	t.Parallel()
	s, service := newShop(t, store.NewTask{}), new(stock)
	s.deploy(afterCharge(service.readWithPolicy))
	if view := s.blocked(); !view.BlockedDetail.Retrying {
		t.Errorf("the run shows %+v", view.BlockedDetail)
	}
	service.up.Store(true)
	s.ends(protocol.RunSucceeded, "charge")
}

// The tool of a shop fails a step that begins with "flaky" twice, without a decision.
func TestCallWithoutADecisionIsMadeAgain(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		next    code
		effects []string
	}{
		"alone": {callsEcho("flaky"), []string{"charge", "flaky", "last"}},
		"whose error is not wrapped": {func(ctx context.Context, r *workflow.Run) error {
			if err := callsEcho("flaky")(ctx, r); err != nil {
				return errors.New("no price: " + err.Error())
			}
			return nil
		}, []string{"charge", "flaky", "last"}},
		"before other futures": {func(ctx context.Context, r *workflow.Run) error {
			return second(workflow.All(ctx, r, echoTool.Start(ctx, r, "flaky", 1), echoTool.Start(ctx, r, "other", 1), echoTool.Start(ctx, r, "flaky-2", 1)))
		}, []string{"charge", "flaky", "flaky-2", "last", "other"}},
		"with the calls that it has cancelled": {func(ctx context.Context, r *workflow.Run) error {
			// The dispatcher takes this call only once it is made again.
			return second(workflow.AllOrError(ctx, r, "both", echoTool.Start(ctx, r, "flaky", 1), workflow.Tool[any, json.RawMessage]{Name: "late"}.Start(ctx, r, "other", 1)))
		}, []string{"charge", "flaky", "last", "other"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newShop(t, store.NewTask{})
			s.cfg.Tools["late"] = s.cfg.Tools["echo"]
			s.deploy(afterCharge(func(ctx context.Context, r *workflow.Run) error {
				if err := c.next(ctx, r); err != nil {
					return err
				}
				return pay(ctx, r, "last")
			}))
			eventually(t, "the third try", func() bool { return len(s.operations("flaky")) == 3 }, func() any { return s.run(t, s.id) })
			s.serveTool(t, "late", s.respond)
			s.ends(protocol.RunSucceeded, c.effects...)
			if got := fmt.Sprint(s.operations("flaky")); got != "[1:failed_final 2:failed_final 3:succeeded]" {
				t.Errorf("the call has the operations %s", got)
			}
			// Operators get one notification for each value of since.
			if n := s.number(t, `SELECT count(DISTINCT payload -> 'since') FROM leasehold.run_journal WHERE payload ? 'blocked'`); n != 1 {
				t.Errorf("the run was blocked anew %d times", n)
			}
		})
	}
}

func TestCodeCanRaiseTheVersionOfACallThatWasMadeAgain(t *testing.T) {
	t.Parallel()
	s := newShop(t, store.NewTask{})
	version := func(v protocol.EffectVersion) workflow.Workflow {
		return afterCharge(func(ctx context.Context, r *workflow.Run) error {
			results, err := r.CallAll(ctx, workflow.Call{Step: "flaky", Tool: "echo", Request: v, Version: v})
			if err != nil {
				return err
			}
			if results[0].Err != nil {
				return results[0].Err
			}
			return r.Sleep(ctx, "cool-off", time.Hour)
		})
	}
	s.deploy(version(1))
	s.shows("sleeping")
	s.deploy(version(2))
	s.ends(protocol.RunSucceeded, "charge", "flaky")
}

func TestPlanMakesACallAgainInsteadOfUndoing(t *testing.T) {
	t.Parallel()
	s := newShop(t, store.NewTask{Workflow: plan.Name, Input: json.RawMessage(`{"steps": [
		{"id": "charge", "tool": "echo", "request": 1, "compensate": {"tool": "echo", "request": 0}},
		{"id": "flaky", "tool": "echo", "request": 1, "needs": ["charge"]}]}`)})
	s.deploy(plan.New())
	s.ends(protocol.RunSucceeded, "charge", "flaky")
}

func TestChildThatFailedBeforeAnythingWasAtStakeIsResumed(t *testing.T) {
	t.Parallel()
	for name, policy := range map[string]bool{"attempts": false, "policy": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, service := newShop(t, store.NewTask{}), new(stock)
			child := asChild(func(ctx context.Context, r *workflow.Run) error {
				if err := callsEcho("before")(ctx, r); err != nil || !policy {
					return errors.Join(err, service.read(ctx, r))
				}
				return service.readWithPolicy(ctx, r)
			})
			s.start(t, s.cfg, s.open(t, "worker", 2), child, compensation.New(), code(func(ctx context.Context, r *workflow.Run) error {
				started := child.Start(ctx, r, "child", 0)
				if err := r.Sleep(ctx, "until-it-fails", time.Hour); err != nil {
					return err
				}
				return second(afterCharge(func(ctx context.Context, _ *workflow.Run) error { return second(started.Get(ctx)) }).Run(ctx, r))
			}).workflow())
			childRuns := func(status string) int {
				return s.number(t, `SELECT count(*) FROM leasehold.agent_runs WHERE workflow = 'child' AND status = '`+status+`'`)
			}
			eventually(t, "the child's failure", func() bool { return childRuns("failed") == 1 }, func() any { return s.run(t, s.id) })
			s.exec(endSleepsSQL)
			eventually(t, "the child's next run", func() bool { return childRuns("running") == 1 }, func() any { return s.run(t, s.id) })
			service.up.Store(true)
			s.ends(protocol.RunSucceeded, "before", "charge")
			findings, err := s.operator.Doctor(t.Context(), store.DoctorOptions{Grace: time.Hour, DoubtAge: time.Hour})
			if err != nil {
				t.Fatal(err)
			}
			for _, f := range findings {
				if f.Code == "event-receipt" && len(f.Rows) > 0 {
					t.Errorf("the doctor reports %+v", f)
				}
			}
		})
	}
}
