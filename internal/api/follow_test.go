package api_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/runtest"
	"github.com/leasehold/leasehold/pkg/client"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
)

var reviewer = store.Actor{Name: "rosalind", Reason: "a test"}

func (s *scene) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func refund(ctx context.Context, run *workflow.Run, _ struct{}) (int, error) {
	_, err := workflow.Tool[string, struct{}]{Name: "orders", Hold: workflow.HoldApproval}.Call(ctx, run, "pay", "DE-4711")
	return 0, err
}

// approval waits until the submitter sees that the task "job" needs one.
func (s *scene) approval() store.Approval {
	s.t.Helper()
	for _, wait := range []time.Duration{0, time.Millisecond} {
		s.Until("the cause", func() bool {
			r, err := s.as("shop").TaskResult(s.t.Context(), "job", wait)
			s.check(err)
			return r.Cause == store.CauseApproval
		})
	}
	id := protocol.OperationID(s.Text(`SELECT operation_id FROM leasehold.tool_operations`))
	return store.Approval{OperationID: id, Digest: s.Column(id, "request_digest"), ValidFor: time.Hour, Actor: reviewer}
}

func (s *scene) deny()    { s.check(s.Operator.DenyOperation(s.t.Context(), s.approval())) }
func (s *scene) approve() { s.check(s.Operator.ApproveOperation(s.t.Context(), s.approval())) }

func (s *scene) reject() {
	s.approve()
	claims, err := s.Dispatcher.ClaimOperations(s.t.Context(), store.ClaimRequest{Owner: protocol.NewOwner(), Slots: map[string]int{"orders": 1}, TTL: time.Minute})
	s.check(err)
	out, err := s.Dispatcher.CompleteOperations(s.t.Context(), []store.OperationResult{{
		Claim: claims[0].Claim, Call: protocol.NewCallID(), Digest: claims[0].Digest, Status: protocol.OperationFailedFinal, Basis: "rejected",
		Result: []byte(`"denied by the bank"`), Evidence: []byte(`{"actor":"bank"}`),
	}})
	s.check(err)
	s.check(out[0].Err)
}

func (s *scene) archive() {
	s.t.Helper()
	s.Exec(`BEGIN; SET LOCAL session_replication_role = replica; UPDATE leasehold.tool_operations SET last_send_until = last_send_until - interval '2 days'; COMMIT`)
	s.Until("the archive", func() bool {
		_, _, err := s.Operator.ArchiveTasks(s.t.Context(), protocol.RunID{}, 100, store.Retention{{After: time.Millisecond}}, "test")
		s.check(err)
		return s.Text(`SELECT count(*)::text FROM leasehold.agent_runs`) == "0"
	})
}

// hide makes all tasks look as if they had had a hidden field.
func (s *scene) hide() {
	s.Exec(`BEGIN; SET LOCAL session_replication_role = replica; UPDATE leasehold.agent_tasks SET hidden_purged = true; COMMIT`)
}

func TestSubmitterFollowsStepsAndCauseThroughAnApproval(t *testing.T) {
	t.Parallel()
	s := setup(t, nil)
	runtest.Start(t, s.Scene, workflow.Define("job", refund))
	s.approval()
	r := s.followWith((*client.Client).TaskProgress, "job", "")
	r.expect("run", "step pay call waiting", "cause (approval)")
	held := r.last.ID
	s.server.CloseClientConnections()
	s.approve()
	r.expect("cause ()")
	// With the queue paused, the result changes only the operation.
	s.Until("the park", func() bool { return s.Text(`SELECT count(*)::text FROM leasehold.run_waits`) == "1" })
	_, err := s.Operator.PauseQueue(t.Context(), "default", reviewer)
	s.check(err)
	r = s.followWith((*client.Client).TaskProgress, "job", held)
	r.expect("cause ()")
	s.Succeed("orders")
	for r.last.Step == nil || r.last.Step.Status != store.StepSucceeded {
		r.expect("")
	}
	_, err = s.Operator.CancelTask(t.Context(), "job", reviewer)
	s.check(err)
	s.followWith((*client.Client).TaskProgress, "job", held).expect("step pay call succeeded", "end cancelled", "nothing")
	s.followWith((*client.Client).TaskProgress, "job", r.last.ID).expect("end cancelled")
	s.follow("job", "").expect("run", "end cancelled")
	got := s.say("shop", http.MethodGet, "/api/v1/tasks/job/stream?progress=true", "", nil).body
	for _, private := range []string{reviewer.Name, "DE-4711", "ch_77", "orders"} {
		if strings.Contains(got, private) {
			t.Errorf("the stream has %q: %s", private, got)
		}
	}
}

func TestFailureCodeOutlastsArchivingAndMasking(t *testing.T) {
	t.Parallel()
	child := workflow.Define("child", refund)
	for code, c := range map[store.FailureCode]struct {
		step protocol.StepID
		act  func(*scene)
		run  func(context.Context, *workflow.Run, struct{}) (int, error)
	}{
		store.FailureDenied:   {"pay", (*scene).deny, refund},
		store.FailureRejected: {"pay", (*scene).reject, refund},
		store.FailureChild: {"", (*scene).deny, func(ctx context.Context, run *workflow.Run, _ struct{}) (int, error) {
			return child.Call(ctx, run, "sub", struct{}{})
		}},
		store.FailureError: {"", (*scene).deny, func(ctx context.Context, run *workflow.Run, _ struct{}) (int, error) {
			_, err := refund(ctx, run, struct{}{})
			return 0, workflow.Fail(errors.New(fmt.Sprint(err)))
		}},
		store.FailureCall: {"pay", func(*scene) {}, func(ctx context.Context, run *workflow.Run, _ struct{}) (int, error) {
			call := workflow.Tool[int, int]{Name: "orders"}.Start(ctx, run, "pay", 1)
			call.Cancel(ctx)
			return call.Get(ctx)
		}},
		store.FailureTimeout: {"", func(*scene) {}, func(ctx context.Context, run *workflow.Run, _ struct{}) (int, error) {
			ctx, stop := context.WithTimeout(ctx, 100*time.Millisecond)
			defer stop()
			return refund(ctx, run, struct{}{})
		}},
		store.FailureRepeat: {"again", func(s *scene) {
			s.Until("the failure", func() bool {
				s.Succeed("once")
				return s.Text(`SELECT status FROM leasehold.agent_runs`) == "failed"
			})
		}, func(ctx context.Context, run *workflow.Run, _ struct{}) (int, error) {
			once := workflow.Tool[int, struct{}]{Name: "once"}
			_, err := once.Call(ctx, run, "first", 1)
			if err == nil {
				_, err = once.Call(ctx, run, "again", 1)
			}
			return 0, err
		}},
		store.FailureDeadline: {"", func(s *scene) {
			s.Until("the park", func() bool {
				return s.Text(`SELECT count(*)::text FROM leasehold.run_journal WHERE kind = 'park'`) != "0"
			})
			s.Exec(`SET LOCAL session_replication_role = replica;
			  UPDATE leasehold.agent_runs SET deadline = now(); UPDATE leasehold.run_queue SET available_at = now(), ready = true`)
		}, func(ctx context.Context, run *workflow.Run, _ struct{}) (int, error) {
			return 0, run.Sleep(ctx, "nap", time.Hour)
		}},
		store.FailureAttempts: {"", func(s *scene) {
			s.Until("the last attempt", func() bool {
				s.Exec(`UPDATE leasehold.run_queue SET available_at = now(), ready = true`)
				return s.Text(`SELECT status FROM leasehold.agent_runs`) == "failed"
			})
		}, func(context.Context, *workflow.Run, struct{}) (int, error) { return 0, errors.New("down") }},
	} {
		t.Run(string(code), func(t *testing.T) {
			t.Parallel()
			s := setup(t, nil)
			runtest.Start(t, s.Scene, workflow.Define("job", c.run), child)
			c.act(s)
			for i, change := range []func(){func() {}, s.archive, s.hide} {
				change()
				r, err := s.as("shop").TaskResult(t.Context(), "job", time.Minute)
				if err != nil || r.FailureCode != code || r.FailedStep != c.step || r.Cause != "" || (r.Masked != "") != (i == 2) {
					t.Fatalf("read %d: code %q, step %q, masked %q, %s, %v", i, r.FailureCode, r.FailedStep, r.Masked, r.Failure, err)
				}
			}
		})
	}
}

func TestMaskedResultAndValueSayWhy(t *testing.T) {
	t.Parallel()
	s := setup(t, nil)
	id := runtest.Start(t, s.Scene, workflow.Define("job", func(ctx context.Context, run *workflow.Run, _ struct{}) (string, error) {
		return hidden, workflow.Publish(ctx, run, "show", "card", hidden)
	}))
	runtest.Await(t, s.Scene, id, "succeeded")
	s.hide()
	for path, reasons := range map[string]int{"result": 1, "values/card": 1, "stream?progress=true": 2} {
		got := s.say("shop", http.MethodGet, "/api/v1/tasks/job/"+path, "", nil).body
		if strings.Contains(got, hidden) || strings.Count(got, "cannot be detected") != reasons {
			t.Errorf("%s: %s", path, got)
		}
	}
	if _, err := client.Wait[string](t.Context(), s.as("shop"), "job"); !errors.Is(err, client.ErrMasked) || !strings.Contains(err.Error(), "omit-from-logs") {
		t.Error(err)
	}
}

func TestPublishedValueLastsUntilAFreshRetry(t *testing.T) {
	t.Parallel()
	s := setup(t, nil)
	ctx, shop := t.Context(), s.as("shop")
	runtest.Start(t, s.Scene, workflow.Define("job", func(ctx context.Context, run *workflow.Run, _ struct{}) (int, error) {
		for _, id := range []workflow.StepID{"a", "b"} {
			quote, err := workflow.Signal[string]("price").Receive(ctx, run, id+".price")
			if err == nil {
				err = workflow.Publish(ctx, run, id, "quote", quote+"\x00")
			}
			if err != nil {
				return 0, err
			}
		}
		return 0, workflow.ContinueAsNew(struct{}{})
	}))
	send := func(price string) {
		if _, err := s.Operator.SendSignal(ctx, store.Signal{TaskID: "job", Name: "price", Data: []byte(`"` + price + `"`)}, reviewer); err != nil {
			t.Error(err)
		}
	}
	expect := func(after string, wait time.Duration, want string) (version string) {
		t.Helper()
		v, err := shop.TaskValue(ctx, "job", "quote", after, wait)
		if err != nil || (v.Value == nil) != (want == "") || want != "" && string(v.Value.Data) != `"`+want+`\u0000"` {
			t.Fatalf("got %+v, %v; want %q", v.Value, err, want)
		}
		if v.Value == nil {
			return ""
		}
		return v.Value.Version
	}
	cancel := func() {
		_, err := s.Operator.CancelTask(ctx, "job", reviewer)
		s.check(err)
	}
	retry := func(fresh bool) {
		cancel()
		_, err := s.Operator.RetryTask(ctx, store.RetryTask{TaskID: "job", Fresh: fresh, Actor: reviewer})
		s.check(err)
	}
	expect("", time.Millisecond, "")
	send("10")
	first := expect("", time.Minute, "10")
	retry(false)
	if expect(first, 300*time.Millisecond, "10") != first {
		t.Error("a retry has published the value again")
	}
	defer time.AfterFunc(100*time.Millisecond, func() { send("20") }).Stop()
	expect(first, time.Minute, "20")
	r := s.follow("job", "")
	r.expect("run", `value a quote="10\u0000"`)
	s.follow("job", r.last.ID).expect("run", `value b quote="20\u0000"`, "run")
	expect("", 0, "20")
	retry(true)
	expect("", 0, "")
	send("30")
	last := expect("", time.Minute, "30")
	cancel()
	s.archive()
	expect(last, time.Minute, "30")
	_, err := s.Operator.EraseTask(ctx, "job", false, reviewer)
	s.check(err)
	expect("", time.Minute, "")
	for path, want := range map[string]string{"job/values/%00": "path.name", "job/values/q?wait=soon": "query.wait", "none/values/q": "not-found"} {
		if got := s.say("shop", http.MethodGet, "/api/v1/tasks/"+path, "", nil); !strings.Contains(got.body, want) {
			t.Errorf("%s: %+v", path, got)
		}
	}
}
