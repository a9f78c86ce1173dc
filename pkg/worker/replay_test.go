//go:build ci

package worker_test

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/plan"
)

func (s *shop) retry() {
	s.t.Helper()
	var err error
	if s.id, err = s.operator.RetryTask(s.t.Context(), store.RetryTask{TaskID: "order", Actor: operator}); err != nil {
		s.t.Fatal(err)
	}
}

// failsOnce returns a step that fails the first time it runs.
func failsOnce(err error) func(context.Context) (int, error) {
	var ran atomic.Bool
	return func(context.Context) (int, error) {
		if !ran.Swap(true) {
			return 0, err
		}
		return 1, nil
	}
}

var errNoQuote = errors.New("no quote")

func TestHandledErrorTakesTheSameBranchOnReplay(t *testing.T) {
	t.Parallel()
	s, quote := newShop(t, store.NewTask{}), failsOnce(errNoQuote)
	s.deploy(code(func(ctx context.Context, r *workflow.Run) error {
		if _, err := workflow.Do(ctx, r, "quote", quote); err != nil {
			return pay(ctx, r, "list")
		}
		return pay(ctx, r, "quoted")
	}).workflow())
	s.ends(protocol.RunSucceeded, "list")
}

func TestJournaledErrorIsRetriedWhenTheWorkflowReturnsIt(t *testing.T) {
	t.Parallel()
	s, quote := newShop(t, store.NewTask{}), failsOnce(errNoQuote)
	s.deploy(code(func(ctx context.Context, r *workflow.Run) error {
		if _, err := workflow.Do(ctx, r, "quote", quote); err != nil {
			return errors.Join(err, r.Sleep(ctx, "back-off", 5*time.Millisecond))
		}
		return pay(ctx, r, "quoted")
	}).workflow())
	s.ends(protocol.RunSucceeded, "quoted")
}

func TestTimeoutFiresWhileParkedAndReplays(t *testing.T) {
	t.Parallel()
	s := newShop(t, store.NewTask{})
	wf := code(func(ctx context.Context, r *workflow.Run) error {
		// The call must be registered before the timeout, also on a busy machine.
		limited, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		if _, err := r.CallAll(limited, workflow.Call{Step: "a", Tool: "echo", Hold: workflow.HoldApproval}); errors.Is(err, context.DeadlineExceeded) {
			return errors.Join(r.Checkpoint(ctx, "timed out"), pay(ctx, r, "fallback"))
		}
		return pay(ctx, r, "in-time")
	}).workflow()
	s.deploy(wf)
	s.shows("timed out")
	s.ends(protocol.RunSucceeded, "fallback") // the timeout has cancelled the unsent call
}

func (s *shop) approval() store.Approval {
	s.t.Helper()
	held, err := s.operator.ListOperations(s.t.Context(), store.OperationFilter{NeedsApproval: true}, store.Page{})
	if err != nil || len(held) != 1 {
		s.t.Fatalf("held operations: %v, %v", held, err)
	}
	return store.Approval{OperationID: held[0].OperationID, Digest: held[0].Digest, ValidFor: time.Hour, Actor: operator}
}

func TestChangedCodeBlocksTheRunUntilARollback(t *testing.T) {
	t.Parallel()
	for name, changed := range map[string]workflow.Call{
		"another step id": {Step: "payment", Request: 1}, "the request changed": {Step: "charge", Request: 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := redeployed(t, chargeAndSleep(changed).workflow())
			epoch := s.shows(name, `"recorded":"Call \"charge\"`, `"requested":"Call \"`+string(changed.Step)).Epoch
			s.await(t, s.id, "another try that uses no attempt", func(r row) bool { return r.Epoch > int64(epoch) && r.Attempts == 0 })
			s.deploy(chargeAndSleep(original).workflow())
			s.ends(protocol.RunSucceeded, "charge")
		})
	}
}

func TestRaisedVersionReturnsTheEarlierSuccess(t *testing.T) {
	t.Parallel()
	redeployed(t, chargeAndSleep(workflow.Call{Step: "charge", Request: 2, Version: 2}).workflow()).ends(protocol.RunSucceeded, "charge")
}

func TestTaskRetryReplaysAHandledRejection(t *testing.T) {
	t.Parallel()
	s := newShop(t, store.NewTask{})
	s.deploy(code(func(ctx context.Context, r *workflow.Run) error {
		if pay(ctx, r, "declined-card") != nil {
			if err := pay(ctx, r, "wallet"); err != nil {
				return err
			}
		}
		return pay(ctx, r, "declined-shipping")
	}).workflow())
	s.ends(protocol.RunFailed, "wallet")
	s.retry()
	s.ends(protocol.RunSucceeded, "declined-shipping", "wallet")
}

func TestStepResultHasTheSameBytesOnReplay(t *testing.T) {
	t.Parallel()
	s := newShop(t, store.NewTask{})
	const text = `{"query":"<é\u00e9\/\n\u001f\u007f\u2028😀","n":[1e3,1.50E1,-0,-0.0,-0.5,25e-3,0e2,{},[]],"b":1,"b":null,"aa":true}`
	var fromPostgreSQL string
	if err := s.admin.QueryRow(t.Context(), "SELECT $1::text::jsonb::text", text).Scan(&fromPostgreSQL); err != nil {
		t.Fatal(err)
	}
	s.deploy(code(func(ctx context.Context, r *workflow.Run) error {
		raw, err := workflow.Do(ctx, r, "model", func(context.Context) (json.RawMessage, error) { return json.RawMessage(text), nil })
		if err != nil || string(raw) != fromPostgreSQL {
			t.Errorf("Do = %s, %v; want %s", raw, err, fromPostgreSQL)
		}
		return pay(ctx, r, "search")
	}).workflow())
	s.ends(protocol.RunSucceeded, "search")
}

func TestRepeatedCheckpointDoesNotResetAttempts(t *testing.T) {
	t.Parallel()
	for name, checkpoint := range map[string]code{
		"with a timestamp": func(ctx context.Context, r *workflow.Run) error { return r.Checkpoint(ctx, time.Now()) },
		"after LastCheckpoint": func(ctx context.Context, r *workflow.Run) error {
			_, err := r.LastCheckpoint(new(json.RawMessage))
			return errors.Join(err, r.Checkpoint(ctx, map[string]int{"phase": 1}), r.Checkpoint(ctx, map[string]int{"phase": 2}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newShop(t, store.NewTask{})
			s.deploy(code(func(ctx context.Context, r *workflow.Run) error { return errors.Join(checkpoint(ctx, r), errNoQuote) }).workflow())
			s.shows("attempts_exhausted", "no quote")
		})
	}
}

func TestDeadlineEndsARunningStep(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"that watches its context", "that ignores it"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newShop(t, store.NewTask{})
			s.exec(`UPDATE leasehold.agent_runs SET deadline = now() + interval '2 s'`)
			s.deploy(code(func(ctx context.Context, r *workflow.Run) error {
				if name == "that ignores it" {
					ctx = t.Context()
				}
				<-ctx.Done()
				return pay(context.Background(), r, "late")
			}).workflow())
			s.shows("deadline_exceeded")
			s.ends(protocol.RunFailed)
		})
	}
}

func TestStuckCodeDoesNotKeepItsSlot(t *testing.T) {
	t.Parallel()
	s := newShop(t, store.NewTask{})
	s.cfg.Slots = 1
	s.deploy(code(func(ctx context.Context, r *workflow.Run) error {
		if r.TaskID() == "order" {
			r.Checkpoint(ctx, "hanging")
			<-t.Context().Done()
		}
		return nil
	}).workflow())
	s.shows("hanging")
	if err := s.operator.CancelRun(t.Context(), s.id, operator); err != nil {
		t.Fatal(err)
	}
	s.awaitStatus(t, s.create(t, store.NewTask{Workflow: "w"}), protocol.RunSucceeded)
	if s.log.count("ignores its cancelled context", s.id.String()) != 1 {
		t.Errorf("the stuck run is not in the log:\n%s", s.log.all())
	}
}

func TestRunShowsTheErrorOfItsLastAttempt(t *testing.T) {
	t.Parallel()
	s := newShop(t, store.NewTask{})
	s.cfg.RetryBase, s.cfg.RetryCap = time.Hour, time.Hour
	s.deploy(code(func(context.Context, *workflow.Run) error { return errNoQuote }).workflow())
	s.shows("attempt failed; retrying", `"last_error":"no quote"`)
}

func TestReasonOfADenialReachesTheFailure(t *testing.T) {
	t.Parallel()
	s := newShop(t, store.NewTask{Workflow: "plan", Input: json.RawMessage(`{"steps":[{"id":"a","tool":"echo","request":1,"approval":true}]}`)})
	s.deploy(plan.New())
	s.shows("waiting for 1")
	if err := s.operator.DenyOperation(t.Context(), s.approval()); err != nil {
		t.Fatal(err)
	}
	s.shows("denied by olga: checked")
}

func TestUnknownToolBecomesAnErrorAfterTheGracePeriod(t *testing.T) {
	t.Parallel()
	s := newShop(t, store.NewTask{})
	s.shows("workflow w on queue default")
	wf := code(func(ctx context.Context, r *workflow.Run) error {
		_, err := workflow.Tool[any, json.RawMessage]{Name: "ecko"}.Call(ctx, r, "a", 1)
		if err != nil && strings.Contains(err.Error(), "not configured") {
			return pay(ctx, r, "fallback")
		}
		return err
	}).workflow()
	s.deploy(wf)
	s.shows("waiting for a worker with tool ecko")
	s.exec(`UPDATE leasehold.run_journal SET payload = payload || jsonb_build_object('since', now() - interval '5 min') WHERE kind = 'park'`)
	s.deploy(wf)
	s.ends(protocol.RunSucceeded, "fallback")
}

func TestUsingAnOversizedResultIsAnError(t *testing.T) {
	t.Parallel()
	const big = `{"limit":262144,"oversized":true}` // the tool echoes it
	input := `{"steps":[{"id":"a","tool":"echo","request":` + big + `},{"id":"b","tool":"echo","request":{"$ref":"steps.a"}}]}`
	for _, wf := range []workflow.Workflow{plan.New(), code(func(ctx context.Context, r *workflow.Run) error {
		results, err := r.CallAll(ctx, workflow.Call{Step: "a", Tool: "echo", Request: json.RawMessage(big)})
		if err != nil || results[0].Err != nil {
			return pay(ctx, r, "fallback")
		}
		_, err = workflow.Tool[any, json.RawMessage]{Name: "echo"}.Call(ctx, r, "b", results[0].Value)
		return err
	}).workflow()} {
		s := newShop(t, store.NewTask{Workflow: wf.Name(), Input: json.RawMessage(input)})
		s.deploy(wf)
		s.shows("max_answer")
		s.ends(protocol.RunFailed, "a")
	}
}

func TestRaisedVersionIsNotSentIfTheEarlierOneSucceedsDuringTheReplay(t *testing.T) {
	t.Parallel()
	s := newShop(t, store.NewTask{})
	s.deploy(code(func(ctx context.Context, r *workflow.Run) error {
		// The timeout gives the parked run a queue row, which the next deploy makes due.
		ctx, cancel := context.WithTimeout(ctx, time.Hour)
		defer cancel()
		_, err := r.CallAll(ctx, workflow.Call{Step: "charge", Tool: "echo", Request: 1, Hold: workflow.HoldApproval})
		return err
	}).workflow())
	s.shows("waiting for 1 operation")

	paused, resume := context.WithCancel(t.Context())
	defer resume()
	s.deploy(code(func(ctx context.Context, r *workflow.Run) error {
		if err := r.Checkpoint(ctx, "read as unsent"); err != nil {
			return err
		}
		<-paused.Done()
		_, err := r.CallAll(ctx, workflow.Call{Step: "charge", Tool: "echo", Request: 2, Version: 2})
		return err
	}).workflow())
	s.shows("read as unsent")
	approval := s.approval()
	if err := s.operator.ApproveOperation(t.Context(), approval); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the first version to succeed", func() bool {
		op, err := s.operator.GetOperation(t.Context(), approval.OperationID)
		return err == nil && op.Status == protocol.OperationSucceeded
	}, func() any { return s.log.all() })
	resume()
	s.ends(protocol.RunSucceeded, "charge")
}

func TestLogOmitsWorkflowErrorsIfAToolHasHiddenFields(t *testing.T) {
	t.Parallel()
	s := newShop(t, store.NewTask{})
	s.cfg.Tools["lookup"] = tools.Capabilities{Class: tools.ClassNone, Hidden: &tools.Hidden{}}
	s.deploy(code(func(context.Context, *workflow.Run) error { return workflow.Fail(errors.New("cannot serve Ann")) }).workflow())
	eventually(t, "the failure to be logged", func() bool { return s.log.count("run failed") == 1 }, func() any { return s.log.all() })
	if s.log.count("Ann") > 0 {
		t.Errorf("the log has the error:\n%s", s.log.all())
	}
}

func TestLogOmitsWorkflowErrorsIfTheTaskHasHiddenFields(t *testing.T) {
	t.Parallel()
	s := newShop(t, store.NewTask{})
	serve := code(func(ctx context.Context, r *workflow.Run) error {
		if _, err := (workflow.Tool[any, json.RawMessage]{Name: "echo"}).Call(ctx, r, "lookup", 1); err != nil {
			return err
		}
		return errors.New("cannot serve Ann")
	}).workflow()
	s.cfg.RetryBase, s.cfg.RetryCap = time.Hour, time.Hour
	s.deploy(serve)
	eventually(t, "the error to be logged", func() bool { return s.log.count("Ann") == 1 }, func() any { return s.log.all() })
	// As if a worker with another configuration had planned the operation.
	s.exec(`UPDATE leasehold.tool_operations SET capabilities = capabilities || '{"hidden": {"result": [""]}}'`)
	s.deploy(serve)
	eventually(t, "the second attempt to fail", func() bool { return s.log.count("attempt failed") == 2 }, func() any { return s.log.all() })
	if s.log.count("Ann") != 1 {
		t.Errorf("the log has the error:\n%s", s.log.all())
	}
}
