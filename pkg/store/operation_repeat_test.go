//go:build ci

package store_test

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestRepeatWaitsForTheHolderAndGetsItsResult(t *testing.T) {
	t.Parallel()
	b := setup(t)
	first, second := b.refund(""), b.refund("")
	second.wantWaiting(first)
	first.send(protocol.OperationUnknown)
	second.wantWaiting(first)
	second.parkOn(second.ID)

	_, err := b.operator.DecideOperation(b.ctx, store.Decision{
		OperationID: first.ID, Revision: 2, Status: protocol.OperationSucceeded, Result: []byte(`{"ok":true}`), Actor: ann,
	})
	b.noError(err)
	if stopped, err := b.worker.DecideRepeats(b.ctx); err != nil || stopped["refund"] != 1 || !b.queued(second.lease.RunID) {
		t.Fatalf("stopped %v, %v; the run must be woken", stopped, err)
	}
	second.held = b.acquire(second.lease.RunID, ttl)
	second.wantStopped(first)
	b.requireHealthy()
}

func TestHolderWithoutAnEffectFreesItsIntent(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(refund){
		"rejected":  func(r refund) { r.send(protocol.OperationFailedFinal) },
		"cancelled": func(r refund) { r.b.cancel(r.lease.RunID) },
		"marked as compensated": func(r refund) {
			r.send(protocol.OperationUnknown)
			r.b.noError(r.b.operator.SettleOperation(r.b.ctx, store.Settlement{OperationID: r.ID, Revision: 2, External: "OPS-1", Actor: ann}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			first, gone, second, third := b.refund(""), b.refund(""), b.refund(""), b.refund("")
			b.cancel(gone.lease.RunID)
			end(first)
			third.wantWaiting(second)
			third.wantStopped(second.send(protocol.OperationSucceeded))
			if n := b.text(`SELECT count(*) FROM leasehold.operation_intents WHERE turn IS NULL AND repeats IS NULL`); n != "0" {
				t.Errorf("%s rows are still waiting", n)
			}
			b.requireHealthy()
		})
	}
}

func TestIntentIsPerTenantToolAndValue(t *testing.T) {
	t.Parallel()
	b := setup(t)
	const whole = `{"class":"none","max_request_ms":0,"once_within_ms":1000000}`
	sealed := func(box, mac string) string {
		return fmt.Sprintf(`{"invoice":{"$sealed":{"box":%q,"for":"once#","mac":"1.%s","v":1}}}`, box, strings.Repeat(mac, 32))
	}
	for i, c := range []struct{ tenant, tool, capabilities, body, hold string }{
		{"default", "refund", oncePerInvoice, `{"invoice":1,"amount":1}`, "free"},
		{"default", "refund", oncePerInvoice, `{"invoice":1,"amount":2}`, "repeat"},
		{"default", "refund", oncePerInvoice, `{"invoice":2}`, "free"},
		{"default", "other", oncePerInvoice, `{"invoice":1}`, "free"},
		{"acme", "refund", oncePerInvoice, `{"invoice":1}`, "free"},
		{"default", "mail", whole, `{"to":"a","n":1}`, "free"},
		{"default", "mail", whole, `{"n":1.0,"to":"a"}`, "repeat"},
		{"default", "mail", whole, `{"to":"a","n":2}`, "free"},
		{"default", "mail", whole, `null`, "free"},
		{"default", "refund", oncePerInvoice, sealed("AA", "a"), "free"},
		{"default", "refund", oncePerInvoice, sealed("BB", "a"), "repeat"},
		{"default", "refund", oncePerInvoice, sealed("AA", "b"), "free"},
		{"default", "mail", whole, sealed("AA", "a"), "free"},
		{"default", "mail", whole, sealed("BB", "a"), "repeat"},
	} {
		h := b.acquire(b.task(func(nt *store.NewTask) { nt.Tenant = c.tenant }), ttl)
		op := h.operation("s", c.tool, c.capabilities, c.body)
		op.ID = protocol.OperationID(c.tenant + strings.TrimPrefix(string(op.ID), "default"))
		h.refund(op, "")
		if b.holdOf(op) != c.hold {
			t.Errorf("%d: %+v is %s", i, c, b.holdOf(op))
		}
	}
	foreign := strings.Replace(sealed("AA", "a"), "once#", "task/a#/invoice", 1)
	for _, c := range [][2]string{{oncePerInvoice, `{}`}, {oncePerInvoice, `{"invoice":""}`}, {oncePerInvoice, foreign}, {whole, foreign}} {
		h := b.running()
		if r := h.register(h.operation("s", "refund", c[0], c[1])); !errors.Is(r.Err, protocol.ErrInvalid) {
			t.Errorf("%s: %v", c, r.Err)
		}
	}
}

func TestConcurrentRegistrationsHaveOneHolder(t *testing.T) {
	t.Parallel()
	b := setup(t)
	workers := []*store.Store{b.worker, b.open("worker", nil), b.open("worker", nil)}
	var all sync.WaitGroup
	start := make(chan struct{})
	for i := range 12 {
		h := b.running()
		w := store.Write{Lease: h.lease, Expected: h.revision, Call: protocol.NewCallID(), Kind: store.WritePlan, StepID: "s", TTL: ttl}
		// Alternate the order between runs, and include one intent twice.
		for n := range 21 {
			invoice := []int{n % 20, 19 - n%20}[i%2]
			w.Operations = append(w.Operations, h.operation(fmt.Sprint("s", n), "refund", oncePerInvoice, fmt.Sprintf(`{"invoice":%d}`, invoice)))
		}
		all.Go(func() {
			<-start
			_, err := workers[i%3].DecideRepeats(b.ctx)
			if err := errors.Join(err, workers[i%3].Commit(b.ctx, w).Err); err != nil {
				t.Error(err)
			}
		})
	}
	close(start)
	all.Wait()
	b.decideRepeats()
	invoices := map[string]int{}
	claimed := b.claim("refund", 100, ttl)
	for _, c := range claimed {
		invoices[string(c.Body)]++
	}
	if len(claimed) != 20 || len(invoices) != 20 {
		t.Errorf("claimed %v", invoices)
	}
}

func TestOnceWithinSurvivesArchivingUntilItsWindowEnds(t *testing.T) {
	t.Parallel()
	b := setup(t)
	first := b.refunded("")
	first.must(store.WriteComplete, nil)
	b.age("23 hours")
	if moved := b.archive(afterAnHour); moved.Tasks != 1 {
		t.Fatalf("archived %+v", moved)
	}
	b.refund("").wantStopped(first)
	b.plant(spot{}, `UPDATE leasehold.archived_operations SET updated_at = updated_at - interval '1 hour'`)
	second := b.refunded("")
	b.refund("").wantStopped(second)
}

func TestOperationAllowsOnlyOneDeliberateRepeat(t *testing.T) {
	t.Parallel()
	b := setup(t)
	first := b.refunded("")
	b.refund(following(first)).send(protocol.OperationFailedFinal)
	b.refund("").wantStopped(first)

	second, retry := b.refund(following(first)), b.refund(following(first))
	retry.wantWaiting(second)
	retry.wantStopped(second.send(protocol.OperationSucceeded))
	if o, err := b.operator.GetOperation(b.ctx, second.ID); err != nil || o.Follows != first.ID {
		t.Errorf("%+v, %v", o, err)
	}
	b.refunded(following(second))
	b.requireHealthy()
}

func TestOperatorAllowsOneRepeat(t *testing.T) {
	t.Parallel()
	b := setup(t)
	allow := func(r refund, by store.Actor, want error) {
		t.Helper()
		if err := b.operator.AllowRepeat(b.ctx, r.ID, by); !errors.Is(err, want) {
			t.Fatalf("got %v, want %v", err, want)
		}
	}
	first, stopped := b.refund(""), b.refund("")
	allow(first, ann, protocol.ErrNotAllowed)
	stopped.wantStopped(first.send(protocol.OperationSucceeded))
	allow(stopped, store.Actor{Name: "ann"}, protocol.ErrInvalid)
	allow(refund{NewOperation: store.NewOperation{ID: "none"}}, ann, protocol.ErrNotFound)
	allow(stopped, ann, nil)
	allow(first, ann, protocol.ErrNotAllowed)
	second := b.refunded("")
	b.refund("").wantStopped(second)
	allow(stopped, ann, protocol.ErrNotAllowed)
	if got := b.text(`SELECT string_agg(operation_id, ' ') FROM leasehold.audit_log WHERE action = 'allow_repeat'`); got != string(first.ID) {
		t.Errorf("audited: %s", got)
	}

	h := b.running()
	guarded := h.refund(h.operation("s", "large", strings.Replace(oncePerInvoice, "{", `{"second_person":true,`, 1), `{"invoice":1}`), "")
	allow(guarded.send(protocol.OperationSucceeded), ann, protocol.ErrSecondPerson)
	allow(guarded, ann, protocol.ErrSecondPerson)
	allow(guarded, store.Actor{Name: "bob", Reason: "test"}, nil)
	b.requireHealthy()
}

func TestCompensationFreesTheIntentOnlyIfItSucceeds(t *testing.T) {
	t.Parallel()
	const undoable = `"compensate": {"tool": "undo", "request": {}}`
	for _, by := range []string{"compensation run", "workflow"} {
		for _, status := range []protocol.OperationStatus{protocol.OperationSucceeded, protocol.OperationFailedFinal} {
			t.Run(by+" "+string(status), func(t *testing.T) {
				t.Parallel()
				b := setup(t)
				first := b.refunded(undoable)
				reuser := b.refund(undoable)
				reuser.wantStopped(first)
				b.cancel(reuser.lease.RunID)
				if b.undoing(reuser.lease.RunID) != "" {
					t.Fatal("a stopped repeat is compensated")
				}
				var undo refund
				if by == "workflow" {
					undo = first.refund(first.operation("refund.undo", "undo", keyed, `{}`), `"undoes": "refund"`)
				} else {
					b.cancel(first.lease.RunID)
					h := b.compensation(first.held)
					undo = h.refund(h.operation(h.undoStep(), "undo", keyed, `{}`), "")
				}
				second := b.refund("")
				second.wantWaiting(first)
				undo.send(status)
				if status == protocol.OperationSucceeded {
					second.send(status)
				} else {
					undo.must(map[bool]store.WriteKind{true: store.WriteComplete, false: store.WriteFail}[by == "workflow"], nil)
					second.wantStopped(first)
				}
				b.requireHealthy()
			})
		}
	}
}

func TestOnlyARealUndoSkipsTheWaitForACompensation(t *testing.T) {
	t.Parallel()
	b := setup(t)
	first := b.refunded(`"compensate": {"tool": "refund", "request": {"invoice": 1}}`)
	first.refund(first.operation("own", "undo", keyed, `{}`), `"undoes": "refund"`)
	h := b.running()
	h.refund(h.operation("named.undo", "refund", oncePerInvoice, `{"invoice":1}`), "").wantWaiting(first)
	first.refund(first.operation("refund.undo", "refund", oncePerInvoice, `{"invoice":1}`), `"undoes": "refund"`).wantStopped(first)
}

func TestCompensationWithItsOriginalsIntentDoesNotWaitForItself(t *testing.T) {
	t.Parallel()
	b := setup(t)
	first := b.refunded(`"compensate": {"tool": "refund", "request": {"invoice": 1}}`)
	b.cancel(first.lease.RunID)
	h := b.compensation(first.held)
	h.refund(h.operation(h.undoStep(), "refund", oncePerInvoice, `{"invoice":1}`), "").wantStopped(first)
}

func TestOtherHoldsDoNotReleaseAWaitingRepeat(t *testing.T) {
	t.Parallel()
	b := setup(t)
	first, h := b.refund(""), b.running()
	op := h.operation("s", "refund", oncePerInvoice, `{"invoice":1}`)
	op.Hold = "approval"
	second := h.refund(op, "")
	if err := b.operator.ApproveOperation(b.ctx, store.Approval{OperationID: op.ID, Digest: op.Digest, ValidFor: ttl, Actor: ann}); !errors.Is(err, protocol.ErrNotAllowed) {
		t.Errorf("approve: %v", err)
	}
	b.noError(b.operator.SetGate(b.ctx, "closed", ann))
	_, err := b.operator.AcknowledgeFailover(b.ctx, store.Acknowledgement{Seen: 1, Next: 2, Lost: true, By: ann})
	b.noError(err)
	b.releaseTool("")
	second.wantWaiting(first)

	second.ID, err = b.operator.AmendOperation(b.ctx, store.Amendment{OperationID: op.ID, Digest: op.Digest, Request: []byte(`{"invoice":1,"n":2}`), Actor: ann})
	b.noError(err)
	second.wantWaiting(first)
	first.send(protocol.OperationFailedFinal)
	b.decideRepeats()
	if b.holdOf(second.NewOperation) != "approval" {
		t.Errorf("in its turn it is %s", b.holdOf(second.NewOperation))
	}
	b.requireHealthy()
}

func TestReplacementOfAHolderKeepsItsIntent(t *testing.T) {
	t.Parallel()
	const corrected = `{"invoice":1,"amount":10}`
	for name, replace := range map[string]func(*refund){
		"amended": func(r *refund) {
			var err error
			r.ID, err = r.b.operator.AmendOperation(r.b.ctx, store.Amendment{OperationID: r.ID, Digest: r.Digest, Request: []byte(corrected), Actor: ann})
			r.b.noError(err)
		},
		"new effect version": func(r *refund) {
			op := r.operation("refund", "refund", oncePerInvoice, corrected)
			op.ID, op.EffectVersion = op.ID[:len(op.ID)-1]+"2", 2
			*r = r.refund(op, "")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			holder, repeat := b.refund(""), b.refund("")
			replace(&holder)
			repeat.wantWaiting(holder)
			repeat.wantStopped(holder.send(protocol.OperationSucceeded))
			b.requireHealthy()
		})
	}
}

func TestRepeatCannotBeClaimedEvenWithoutItsHold(t *testing.T) {
	t.Parallel()
	b := setup(t)
	first, second := b.refund(""), b.refund("")
	claim := `SELECT string_agg(operation_id, ' ') FROM leasehold.claim_operations('old', '{refund}', '{10}', 60000, false, '{}', '{}', '{}', '{}', '{}', '{}', '{}', NULL, NULL, NULL, NULL, NULL)`
	if got := b.text(claim); got != string(first.ID) {
		t.Errorf("claimed %s", got)
	}
	b.asSuperuser(`SELECT leasehold.lift_holds($1, '{repeat}', now())`, string(second.ID))
	if _, err := b.probe.Exec(b.ctx, claim); !refused(err) {
		t.Errorf("claim without a turn: %v", err)
	}
}
