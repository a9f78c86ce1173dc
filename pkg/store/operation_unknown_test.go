package store_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// unknown creates an unknown operation of a tool with these capabilities. The dispatcher records
// basis under its live claim.
func (b *bundle) unknown(h *held, step, capabilities, basis string) protocol.OperationID {
	b.t.Helper()
	op := h.plan(step, step, capabilities)
	lives := 50 * time.Millisecond
	if basis != "unknown" {
		// The basis counts only under a live claim, so allow for a slow machine.
		lives = 2 * time.Second
	}
	claims := b.claim(step, 1, lives)
	r := result(claims[0], protocol.OperationUnknown)
	r.Basis, r.Result, r.RemoteID = basis, nil, ""
	if o := b.complete(r); o.Err != nil {
		b.t.Fatalf("mark unknown: %v", o.Err)
	}
	// A resend must wait until the original claim has ended.
	b.awaitLastSender(op.ID)
	return op.ID
}

// awaitLastSender waits until the operation's last claim or grant has ended.
func (b *bundle) awaitLastSender(id protocol.OperationID) {
	b.t.Helper()
	b.until("the end of the last sender", func() bool {
		return b.text(`SELECT (last_send_until < clock_timestamp())::text FROM leasehold.tool_operations WHERE operation_id = $1`, string(id)) == "true"
	})
}

// grantResend gets a grant that lasts for lives, and returns its claim.
func (b *bundle) grantResend(d store.Doubt, lives time.Duration) protocol.Claim {
	b.t.Helper()
	claim, err := b.reconciler.GrantResend(b.ctx, d.Claim, protocol.NewCallID(), lives)
	b.noError(err)
	return claim
}

// take claims the tool's one due unknown operation as a reconciler.
func (b *bundle) take(tool string) store.Doubt {
	b.t.Helper()
	var list []store.Doubt
	b.until("a due unknown operation of "+tool, func() bool {
		var err error
		if list, err = b.reconciler.TakeDoubts(b.ctx, protocol.NewOwner(), map[string]int{tool: 1}, ttl); err != nil {
			b.t.Fatal(err)
		}
		return len(list) == 1
	})
	return list[0]
}

func TestResendIsGrantedOnlyIfItCannotDuplicateAnEffect(t *testing.T) {
	t.Parallel()
	b := setup(t)
	const none = `{"class":"none","max_request_ms":0}`
	for i, c := range []struct {
		name, capabilities, basis string
		cancelled, allowed        bool
	}{
		{"a key inside its retention", keyed, "unknown", false, true},
		{"a key whose retention is unknown", `{"class":"idempotency_key","max_request_ms":0}`, "unknown", false, false},
		{"a key past its retention", `{"class":"idempotency_key","retention_ms":1,"max_request_ms":0}`, "unknown", false, false},
		{"a key in use for another intent", keyed, "key_conflict", false, false},
		{"a deterministic id", `{"class":"deterministic_id","max_request_ms":0}`, "unknown", false, true},
		{"a query only", `{"class":"operation_query","query":true,"max_request_ms":0}`, "unknown", false, false},
		{"a query only, proven not sent", `{"class":"operation_query","query":true,"max_request_ms":0}`, "not_sent", false, true},
		{"class none", none, "unknown", false, false},
		{"class none, proven not sent", none, "not_sent", false, true},
		{"class none, not executed by contract", none, "not_executed", false, true},
		{"class none, read-only", `{"class":"none","read_only":true,"max_request_ms":0}`, "unknown", false, true},
		{"a request that may be in flight", `{"class":"deterministic_id","max_request_ms":60000}`, "unknown", false, false},
		{"a key of a cancelled run", keyed, "unknown", true, false},
		{"not sent, of a cancelled run", none, "not_sent", true, false},
		{"a key of a cancelled run that stays authorized", `{"class":"deterministic_id","on_cancel":"complete","max_request_ms":0}`, "unknown", true, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := b.running()
			tool := fmt.Sprintf("tool%d", i)
			b.unknown(h, tool, c.capabilities, c.basis)
			if c.cancelled {
				b.cancel(h.lease.RunID)
			}
			d := b.take(tool)
			claim, err := b.reconciler.GrantResend(b.ctx, d.Claim, protocol.NewCallID(), time.Second)
			if c.allowed != (err == nil) || (err != nil && !errors.Is(err, protocol.ErrNotAllowed)) {
				t.Fatalf("grant: %+v, %v", claim, err)
			}
			if err != nil {
				return
			}
			// The grant counts as a send. Earlier proof of no effect no longer applies, and only a
			// read-only tool gets a second grant while this one may be in flight.
			again, want := d.Claim, protocol.ErrNotAllowed
			again.Revision = claim.Revision
			if strings.Contains(c.capabilities, "read_only") {
				want = nil
			}
			if _, err := b.reconciler.GrantResend(b.ctx, again, protocol.NewCallID(), time.Second); !errors.Is(err, want) {
				t.Fatalf("a second grant at once: %v", err)
			}
		})
	}
}

func TestUnexecutedResendDoesNotResolveTheFirstAttempt(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	id := b.unknown(h, "pay", keyed, "unknown") // the first attempt gets no response
	d := b.take("pay")
	b.resolve(d, b.grantResend(d, 20*time.Millisecond), protocol.OperationUnknown, "", "not_executed") // the second gets a 429
	b.cancel(h.lease.RunID)
	d = b.take("pay")
	if d.NoneExecuted || d.LastBasis != "not_executed" {
		t.Fatalf("unknown operation: %+v", d)
	}
	err := b.conclude(resolutionOf(d, d.Claim, protocol.OperationFailedFinal, "retry", "not_executed"))
	if !errors.Is(err, protocol.ErrNotAllowed) || b.status(id) != "unknown" {
		t.Fatalf("concluded from the second attempt: %v", err)
	}

	// If neither attempt was executed, there is no effect.
	h = b.running()
	id = b.unknown(h, "mail", `{"class":"none","max_request_ms":0}`, "not_executed")
	d = b.take("mail")
	if !d.NoneExecuted {
		t.Fatalf("unknown operation: %+v", d)
	}
	b.resolve(d, b.grantResend(d, 20*time.Millisecond), protocol.OperationUnknown, "", "not_executed")
	// A throttled query in a later round is not an attempt and changes nothing.
	d = b.take("mail")
	if !d.NoneExecuted {
		t.Fatalf("unknown operation: %+v", d)
	}
	b.resolve(d, d.Claim, protocol.OperationUnknown, "", "unknown")
	d = b.take("mail")
	if !d.NoneExecuted {
		t.Fatalf("unknown operation: %+v", d)
	}
	b.cancel(h.lease.RunID)
	err = b.conclude(resolutionOf(d, d.Claim, protocol.OperationFailedFinal, "retry", "not_executed"))
	if err != nil || b.status(id) != "failed_final" {
		t.Fatalf("both refused: %v", err)
	}
}

func TestNotFoundFailsAnOperationOnlyIfAbsenceIsProofAndSettled(t *testing.T) {
	t.Parallel()
	b := setup(t)
	for i, c := range []struct {
		name, capabilities string
		allowed            bool
	}{
		{"absence is proof", `{"class":"operation_query","query":true,"absence_is_proof":true,"max_request_ms":0}`, true},
		{"absence is not declared proof", `{"class":"operation_query","query":true,"max_request_ms":0}`, false},
		{"the settle window is open", `{"class":"operation_query","query":true,"absence_is_proof":true,"settle_ms":60000,"max_request_ms":0}`, false},
		{"a request may be in flight", `{"class":"operation_query","query":true,"absence_is_proof":true,"max_request_ms":60000}`, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := b.running()
			tool := fmt.Sprintf("tool%d", i)
			id := b.unknown(h, tool, c.capabilities, "unknown")
			d := b.take(tool)
			err := b.conclude(resolutionOf(d, d.Claim, protocol.OperationFailedFinal, "query", "absent"))
			if c.allowed != (err == nil) || (err != nil && !errors.Is(err, protocol.ErrNotAllowed)) {
				t.Fatalf("conclude: %v", err)
			}
			if want := map[bool]string{true: "failed_final", false: "unknown"}[c.allowed]; b.status(id) != want {
				t.Fatalf("operation is %s", b.status(id))
			}
		})
	}
}

func TestLateResponseAgainstAFinalStatusIsAContradiction(t *testing.T) {
	t.Parallel()
	b := setup(t)
	_, c, _ := b.expiredClaim(promiseless)
	revision := protocol.Revision(2)
	d := store.Decision{
		OperationID: c.Claim.OperationID, Revision: revision - 1, Status: protocol.OperationFailedFinal,
		Actor: store.Actor{Name: "ann", Reason: "nothing at the provider"},
	}
	if _, err := b.operator.DecideOperation(b.ctx, d); !errors.Is(err, protocol.ErrConflict) {
		t.Fatalf("a decision at a stale revision: %v", err)
	}
	d.Revision = revision
	if _, err := b.operator.DecideOperation(b.ctx, d); err != nil {
		t.Fatal(err)
	}
	if _, err := b.operator.DecideOperation(b.ctx, d); !errors.Is(err, protocol.ErrTerminal) {
		t.Fatalf("a second decision: %v", err)
	}
	late := result(c, protocol.OperationSucceeded)
	if o := b.complete(late); !errors.Is(o.Err, protocol.ErrClaimLost) {
		t.Fatalf("late response: %v", o.Err)
	}
	if s := b.text(`SELECT o.status || ' ' || j.kind || ' ' || j.trusted FROM leasehold.tool_operations o
	    JOIN leasehold.operation_journal j USING (operation_id) WHERE j.entry > 0`); s != "failed_final contradiction true" {
		t.Fatalf("ledger: %s", s)
	}
	// Evidence without a matching claim is untrusted.
	forged := late
	forged.Claim.Owner, forged.Call = protocol.NewOwner(), protocol.NewCallID()
	if err := b.dispatcher.RecordEvidence(b.ctx, []store.OperationResult{forged}); err != nil {
		t.Fatal(err)
	}
	orphan := late
	orphan.Claim.OperationID, orphan.Call = "default/01a22fc4-1dcf-706b-967d-6e75ee0e4e1d/gone/1", protocol.NewCallID()
	if err := b.dispatcher.RecordEvidence(b.ctx, []store.OperationResult{orphan}); err != nil {
		t.Fatal(err)
	}
	if s := b.text(`SELECT string_agg(kind || ' ' || trusted, ', ' ORDER BY entry) FROM leasehold.operation_journal WHERE entry > 0`); s != "contradiction true, evidence false, evidence false" {
		t.Fatalf("evidence: %s", s)
	}
}

func TestNotSentAfterClaimExpiryCountsAsUnknown(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	h.plan("mail", "mail", `{"class":"none","max_request_ms":0}`)
	c := b.claim("mail", 1, 10*time.Millisecond)[0]
	b.until("the claim's end", func() bool {
		return b.text(`SELECT (dispatch_until < clock_timestamp())::text FROM leasehold.tool_operations`) == "true"
	})
	r := result(c, protocol.OperationUnknown)
	r.Basis = "not_sent"
	if o := b.complete(r); o.Err != nil {
		t.Fatal(o.Err)
	}
	if d := b.take("mail"); d.LastBasis != "unknown" {
		t.Fatalf("basis %q", d.LastBasis)
	}
}

func TestAPausedToolIsNotClaimed(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	op := h.plan("pay", "pay", keyed)
	if err := b.dispatcher.PauseTool(b.ctx, "pay", time.Hour, "connection refused"); err != nil {
		t.Fatal(err)
	}
	if got := b.claim("pay", 1, ttl); len(got) != 0 || b.status(op.ID) != "prepared" {
		t.Fatalf("claimed %+v, operation is %s", got, b.status(op.ID))
	}
}

func TestRetryResumesByDefaultAndNeedsAFlagToRepeatEffects(t *testing.T) {
	t.Parallel()
	b := setup(t)
	ann := store.Actor{Name: "ann"}
	retry := func(change func(*store.RetryTask)) (protocol.RunID, error) {
		r := store.RetryTask{TaskID: "t", Actor: ann}
		if change != nil {
			change(&r)
		}
		return b.operator.RetryTask(b.ctx, r)
	}
	if _, err := retry(nil); !errors.Is(err, protocol.ErrNotFound) {
		t.Fatalf("retry of no task: %v", err)
	}
	h := b.acquire(b.task(func(nt *store.NewTask) { nt.TaskID = "t" }), ttl)
	if _, err := retry(nil); !errors.Is(err, protocol.ErrRunLive) {
		t.Fatalf("retry of a live run: %v", err)
	}
	h.must(store.WriteStep, func(w *store.Write) { w.StepID = "think"; w.Payload = json.RawMessage(`{"x":1}`) })
	op := h.plan("pay", "pay", keyed)
	c := b.claim("pay", 1, ttl)[0]
	h.must(store.WriteFail, func(w *store.Write) { w.Payload = json.RawMessage(`{"reason":"no"}`) })
	if _, err := retry(nil); !errors.Is(err, protocol.ErrOpenOperations) {
		t.Fatalf("retry with an operation in flight: %v", err)
	}
	b.finish(c, protocol.OperationSucceeded)
	var effects *store.EffectsExistError
	if _, err := retry(func(r *store.RetryTask) { r.Fresh = true }); !errors.As(err, &effects) || effects.Effects[0] != op.ID {
		t.Fatalf("fresh retry over an effect: %v", err)
	}
	if _, err := retry(func(r *store.RetryTask) { r.Fresh, r.RepeatEffects = true, true }); !errors.Is(err, protocol.ErrInvalid) {
		t.Fatalf("repeating effects without a reason: %v", err)
	}
	run, err := retry(nil)
	if err != nil || run == h.lease.RunID {
		t.Fatalf("retry: %s, %v", run, err)
	}
	h2 := b.acquire(run, ttl)
	st, err := b.worker.ReadRun(b.ctx, h2.lease)
	if err != nil || st.Journal[0].StepID != "think" || st.Journal[0].RunID != h.lease.RunID || st.Operations[op.ID].Status != protocol.OperationSucceeded {
		t.Fatalf("resumed state: %+v, %v", st, err)
	}
	if n := b.text(`SELECT count(*)::text FROM leasehold.audit_log WHERE action = 'retry' AND actor = 'ann' AND database_role = 'test_operator'`); n != "1" {
		t.Fatalf("%s audit rows", n)
	}
}

func TestResumedRunCannotRepeatASucceededOperation(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.acquire(b.task(func(nt *store.NewTask) { nt.TaskID = "t" }), ttl)
	h.plan("pay", "pay", keyed)
	b.finishNext("pay", protocol.OperationSucceeded)
	h.must(store.WriteFail, nil)
	retry := func(change func(*store.RetryTask)) *held {
		r := store.RetryTask{TaskID: "t", Actor: store.Actor{Name: "ann", Reason: "refunded"}}
		change(&r)
		run, err := b.operator.RetryTask(b.ctx, r)
		if err != nil {
			t.Fatal(err)
		}
		return b.acquire(run, ttl)
	}
	plan := func(h *held) error {
		return h.register(h.operation("pay", "pay", keyed, `{"amount":1}`)).Err
	}
	resumed := retry(func(*store.RetryTask) {})
	if err := plan(resumed); !errors.Is(err, protocol.ErrIntentMismatch) {
		t.Fatalf("a resumed run planned a finished step again: %v", err)
	}
	resumed.must(store.WriteFail, nil)
	// With RepeatEffects, a fresh run may plan it again.
	if err := plan(retry(func(r *store.RetryTask) { r.Fresh, r.RepeatEffects = true, true })); err != nil {
		t.Fatal(err)
	}
}

func TestRejectedResolutionStaysRejectedWhenRepeated(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	id := b.unknown(h, "pay", keyed, "unknown")
	d := b.take("pay")
	wrong := d.Claim
	wrong.Owner = protocol.NewOwner()
	r := store.Resolution{
		Claim: wrong, Call: protocol.NewCallID(), Digest: d.Digest, Status: protocol.OperationSucceeded,
		ResolvedBy: "query", Basis: "succeeded",
	}
	for range 2 {
		out, err := b.reconciler.ResolveOperations(b.ctx, []store.Resolution{r})
		if err != nil || !errors.Is(out[0].Err, protocol.ErrClaimLost) || b.status(id) != "unknown" {
			t.Fatalf("resolved without the claim: %+v, %v", out, err)
		}
	}
}
