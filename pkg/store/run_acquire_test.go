package store_test

import (
	"encoding/json"
	"errors"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestAcquireRejectsAReusedOwner(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.lapsed(b.task(nil))
	again := func(when string) {
		if _, err := b.worker.AcquireLease(b.ctx, h.lease.RunID, h.lease.Owner, ttl, "w"); !errors.Is(err, protocol.ErrLeaseLost) {
			t.Fatalf("the same owner again, %s: %v", when, err)
		}
	}
	again("after its lease")
	b.lapsed(h.lease.RunID)
	again("after another's")
}

func TestCreateTaskIsIdempotentAndRejectsAnotherDefinition(t *testing.T) {
	t.Parallel()
	b := setup(t)
	create := func(input string) store.CreatedTask {
		out, err := b.operator.CreateTasks(b.ctx, store.Actor{Name: "ann"}, []store.NewTask{
			{TaskID: "t", Workflow: "wf", Input: json.RawMessage(input)},
		})
		if err != nil {
			t.Fatal(err)
		}
		return out[0]
	}
	first := create(`{"a":1,"b":2}`)
	again := create(`{"b":2,"a":1.0}`)
	if first.Err != nil || again.Err != nil || !again.Existed || again.RunID != first.RunID {
		t.Fatalf("first %+v, again %+v", first, again)
	}
	if other := create(`{"a":2}`); !errors.Is(other.Err, protocol.ErrTaskConflict) {
		t.Fatalf("other definition: %+v", other)
	}
	if bad := create(`{"a":1,"a":2}`); !errors.Is(bad.Err, protocol.ErrInvalid) {
		t.Fatalf("duplicate key: %+v", bad)
	}
}

func TestAcquireChargesAnAttemptAndFailsAnExhaustedRun(t *testing.T) {
	t.Parallel()
	b := setup(t)
	run := b.task(func(nt *store.NewTask) { nt.MaxAttempts = 2 })
	for range 2 {
		b.lapsed(run)
	}
	a, err := b.worker.AcquireLease(b.ctx, run, protocol.NewOwner(), ttl, "w")
	if err != nil || !a.Exhausted || a.Status != protocol.RunFailed || a.Lease.Epoch != 3 {
		t.Fatalf("third acquisition: %+v, %v", a, err)
	}
	if s := b.text(`SELECT status || ' ' || attempts || ' ' || (failure ->> 'reason') FROM leasehold.agent_runs`); s != "failed 2 attempts_exhausted" {
		t.Fatalf("run: %s", s)
	}
}

func TestReleaseAndParkRefundAnAttemptAndAStepResetsTheCount(t *testing.T) {
	t.Parallel()
	b := setup(t)
	run := b.task(nil)
	attempts := func() string { return b.text(`SELECT attempts::text FROM leasehold.agent_runs`) }
	h := b.acquire(run, ttl)
	if err := b.worker.ReleaseLease(b.ctx, h.lease); err != nil || attempts() != "0" {
		t.Fatalf("release: %v, %s attempts", err, attempts())
	}
	h = b.acquire(run, ttl)
	h.must(store.WritePark, func(w *store.Write) { w.Wait.Timeout = time.Hour })
	if attempts() != "0" {
		t.Fatalf("%s attempts after a park", attempts())
	}
	h = b.acquire(run, ttl)
	h.must(store.WriteRetry, nil)
	h = b.acquire(run, ttl)
	if attempts() != "2" {
		t.Fatalf("%s attempts after a given-up one", attempts())
	}
	h.must(store.WriteStep, func(w *store.Write) { w.StepID = "s" })
	if attempts() != "0" {
		t.Fatalf("%s attempts after a step", attempts())
	}
}

func TestAClosedGateRefusesWritesAndKeepsEvidence(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	h.plan("pay", "pay", keyed)
	c := b.claim("pay", 1, ttl)[0]
	h.planMany("pay", 1)
	set := func(state string) { b.noError(b.operator.SetGate(b.ctx, state, ann)) }
	set("no_dispatch")
	h.must(store.WriteStep, nil)
	if _, err := b.dispatcher.ClaimOperations(b.ctx, store.ClaimRequest{Owner: protocol.NewOwner(), Slots: map[string]int{"pay": 1}, TTL: ttl}); !errors.Is(err, protocol.ErrGateClosed) {
		t.Errorf("claim: %v", err)
	}
	set("closed")
	if r := h.write(store.WriteStep, nil); !errors.Is(r.Err, protocol.ErrGateClosed) {
		t.Errorf("step: %v", r.Err)
	}
	if _, err := b.worker.RenewLeases(b.ctx, []protocol.Lease{h.lease}, ttl); !errors.Is(err, protocol.ErrGateClosed) {
		t.Errorf("renewal: %v", err)
	}
	if _, err := b.dispatcher.CompleteOperations(b.ctx, []store.OperationResult{result(c, protocol.OperationSucceeded)}); !errors.Is(err, protocol.ErrGateClosed) {
		t.Errorf("completion: %v", err)
	}
	if err := b.worker.Ping(b.ctx); !errors.Is(err, protocol.ErrGateClosed) {
		t.Errorf("ping: %v", err)
	}
	if err := b.dispatcher.RecordEvidence(b.ctx, []store.OperationResult{result(c, protocol.OperationSucceeded)}); err != nil {
		t.Errorf("evidence: %v", err)
	}
	set("open")
	h.must(store.WriteStep, nil)
}
