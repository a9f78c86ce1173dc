package store_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// limited starts a run with the given attempts.
func (b *bundle) limited(attempts int) *held {
	b.t.Helper()
	return b.acquire(b.task(func(n *store.NewTask) { n.MaxAttempts = attempts }), ttl)
}

// attempt acquires a run, whether or not it is due. It returns nil if that blocks or fails the run.
func (b *bundle) attempt(run protocol.RunID, d time.Duration) *held {
	b.t.Helper()
	a, err := b.worker.AcquireLease(b.ctx, run, protocol.NewOwner(), d, "test")
	if a.Exhausted || errors.Is(err, protocol.ErrLeaseHeld) {
		return nil
	}
	b.noError(err)
	return &held{b: b, lease: a.Lease, revision: a.Revision}
}

// crashLoop lets a released run lose one lease after another, until it gets no further attempt. It returns the number of attempts.
func (b *bundle) crashLoop(run protocol.RunID) (attempts int) {
	b.t.Helper()
	for ; attempts < 20 && b.attempt(run, time.Millisecond) != nil; attempts++ {
		b.until("the lease's expiry", func() bool { return b.expired(run) })
	}
	return attempts
}

// fate says what has become of a run that gets no further attempt.
func (b *bundle) fate(run protocol.RunID) string {
	b.t.Helper()
	return b.text(`SELECT CASE WHEN r.status <> 'running' THEN r.status
	    WHEN e.payload @> '{"blocked_detail":{"retrying":true}}' AND q.available_at < now() + interval '1 hour' THEN 'retrying'
	    WHEN e.payload @> '{"blocked_detail":{"crashed":true}}' AND q.available_at > now() + interval '1 year' THEN 'blocked' ELSE 'other' END
	  FROM leasehold.agent_runs r LEFT JOIN leasehold.run_queue q USING (run_id), leasehold.last_entry(r.run_id) e WHERE r.run_id = $1`, run.String())
}

func (b *bundle) wantFate(run protocol.RunID, want string) {
	b.t.Helper()
	if got := b.fate(run); got != want {
		b.t.Fatalf("the run is %s, want %s", got, want)
	}
}

func (b *bundle) continueRun(run protocol.RunID) {
	b.t.Helper()
	b.noError(b.operator.ContinueRun(b.ctx, run, *b.view(run).Blocked, administrator))
}

func TestCrashesBlockARunOnlyIfItsFailureCouldUndo(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		// prepare returns the run that crashes.
		prepare func(*bundle, *held) *held
		want    string
	}{
		"own undo":        {func(_ *bundle, h *held) *held { h.effect("a", compensated); return h }, "blocked"},
		"nothing to undo": {func(_ *bundle, h *held) *held { h.effect("a", ""); return h }, "failed"},
		"the parent's undo": {func(b *bundle, h *held) *held {
			h.effect("a", compensated)
			_, child := b.child(h, "c")
			return child
		}, "blocked"},
		"the undo of the run before": {func(b *bundle, h *held) *held {
			h.effect("a", inherited)
			return b.continued(h, "task-1")
		}, "blocked"},
		"a sibling's inherited undo": {func(b *bundle, h *held) *held {
			_, sibling := b.child(h, "s")
			sibling.effect("a", inherited)
			sibling.must(store.WriteComplete, nil)
			_, child := b.child(h, "c")
			return child
		}, "blocked"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			h := c.prepare(b, b.limited(3))
			h.release()
			if attempts := b.crashLoop(h.lease.RunID); attempts != 3 {
				t.Errorf("the run got %d attempts", attempts)
			}
			b.wantFate(h.lease.RunID, c.want)
			b.relay()
			if undos := b.text(`SELECT count(compensates)::text FROM leasehold.agent_tasks`); c.want == "blocked" && undos != "0" {
				t.Errorf("%s compensations have started", undos)
			}
			if found := b.findings("operator"); c.want == "blocked" && slices.ContainsFunc(found, func(f store.Finding) bool { return f.Severity == "error" }) {
				t.Errorf("the doctor reports %+v", found)
			}
		})
	}
}

func TestEachContinueGivesACrashedRunOneAttempt(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.limited(3)
	run := h.lease.RunID
	h.effect("a", compensated)
	h.release()
	b.crashLoop(run)
	first := *b.view(run).Blocked
	if got := b.poll("wf"); len(got) != 0 {
		t.Fatalf("a worker has taken %+v", got)
	}

	b.continueRun(run)
	if attempts := b.crashLoop(run); attempts != 1 {
		t.Errorf("the run got %d more attempts", attempts)
	}
	b.wantFate(run, "blocked")
	if err := b.operator.ContinueRun(b.ctx, run, first, administrator); !errors.Is(err, protocol.ErrConflict) {
		t.Errorf("a repeat of the first command: %v", err)
	}

	// The fix may be wrong in another way. That is no decision to undo either.
	for range 3 {
		b.continueRun(run)
		b.attempt(run, ttl).must(store.WriteRetry, nil)
		b.crashLoop(run)
		b.wantFate(run, "retrying")
		b.crashLoop(run)
		b.wantFate(run, "blocked")
	}

	b.continueRun(run)
	b.attempt(run, ttl).must(store.WriteComplete, nil)
	b.wantStates("task-1", "a:standing")
}

// A worker blocks such a run itself, unless the undo appears after its last attempt.
func TestRunWhoseAttemptsEndedInErrorsIsRetried(t *testing.T) {
	t.Parallel()
	for _, lostFirst := range []bool{false, true} {
		b := setup(t)
		h := b.limited(3)
		h.effect("a", compensated)
		h.release()
		if lostFirst {
			b.lapsed(h.lease.RunID)
		}
		for next := b.attempt(h.lease.RunID, ttl); next != nil; next = b.attempt(h.lease.RunID, ttl) {
			next.must(store.WriteRetry, nil)
		}
		b.wantFate(h.lease.RunID, "retrying")
	}
}

func TestOneLostLeaseDuringRetriesNeedsNoOperator(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.limited(1)
	run := h.lease.RunID
	h.effect("a", compensated)
	park := func(h *held, payload string) {
		h.must(store.WritePark, func(w *store.Write) { w.Payload, w.Wait = []byte(payload), store.Wait{Timeout: time.Second} })
	}
	for range 2 {
		park(h, `{"blocked": {"reason": "r"}, "blocked_detail": {"retrying": true}}`)
		b.crashLoop(run)
		b.wantFate(run, "retrying")
		h = b.attempt(run, ttl)
	}
	// A park for an app that is down does not show that the run has stopped crashing it.
	park(h, `{"missing_app": "down"}`)
	b.crashLoop(run)
	b.wantFate(run, "blocked")
}

func TestDeadlineEndsACrashedRunWithItsUndos(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.limited(2)
	effect := h.effect("a", compensated)
	h.release()
	b.asSuperuser(`SET LOCAL session_replication_role = replica; UPDATE leasehold.agent_runs SET deadline = now() + interval '1 hour'`)
	b.crashLoop(h.lease.RunID)
	if due := b.text(`SELECT (q.available_at = r.deadline)::text FROM leasehold.run_queue q JOIN leasehold.agent_runs r USING (run_id)`); due != "true" {
		t.Error("the run is not queued for its deadline")
	}
	b.asSuperuser(`SET LOCAL session_replication_role = replica; UPDATE leasehold.agent_runs SET deadline = now()`)
	b.requeue()
	b.wantFate(h.lease.RunID, "failed")
	b.wantUndoing(h, effect)
}

func TestContinuedRunsAreTriedOneAtATime(t *testing.T) {
	t.Parallel()
	for _, attempts := range []int{2, 10} {
		b := setup(t)
		var runs []protocol.RunID
		for range 3 {
			h := b.limited(attempts)
			h.effect("a", compensated)
			h.release()
			b.crashLoop(h.lease.RunID)
			runs = append(runs, h.lease.RunID)
		}
		for _, run := range runs {
			b.continueRun(run)
		}
		for range runs {
			got := append(b.poll("wf"), b.poll("wf")...)
			if len(got) != 1 {
				t.Fatalf("with %d attempts, a worker tries %d runs at once", attempts, len(got))
			}
			(&held{b: b, lease: got[0].Lease, revision: got[0].Revision}).record(store.WriteStep, "progress", `{"do": 1}`)
		}
	}
}
