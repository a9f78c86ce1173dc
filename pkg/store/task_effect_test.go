package store_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func (b *bundle) wantStates(task protocol.TaskID, want string) {
	b.t.Helper()
	family, err := b.operator.TaskEffects(b.ctx, task)
	b.noError(err)
	var got []string
	for _, e := range family.Effects {
		got = append(got, string(e.StepID)+":"+e.State)
	}
	if strings.Join(got, " ") != want {
		b.t.Errorf("effects: %v, want %s", got, want)
	}
}

// wantRefusal requires that a retry and its dry run are refused alike.
func (b *bundle) wantRefusal(r store.RetryTask, want string) {
	b.t.Helper()
	plan, err := b.operator.PlanRetry(b.ctx, r)
	b.noError(err)
	if err := b.retry(r); plan.Refusal != want || (err == nil) != (want == "") {
		b.t.Fatalf("refusal %q, want %q; the retry returned %v", plan.Refusal, want, err)
	}
}

// undo makes a compensation's call for an effect.
func (h *held) undo(effect protocol.OperationID, status protocol.OperationStatus) protocol.OperationID {
	h.b.t.Helper()
	return h.call(h.b.text(`SELECT leasehold.undo_step_id($1, split_part($1, '/', 3))`, string(effect)), `"once": false`, status).Claim.OperationID
}

// failAndUndo fails a run, and lets its compensation undo one effect.
func (b *bundle) failAndUndo(h *held, effect protocol.OperationID) {
	b.t.Helper()
	h.must(store.WriteFail, nil)
	c := b.compensation(h)
	c.undo(effect, protocol.OperationSucceeded)
	c.must(store.WriteComplete, nil)
	b.relay()
}

func (b *bundle) settleEffect(id protocol.OperationID, giveUp bool) error {
	s := store.Settlement{OperationID: id, Revision: b.shown(id).Revision, GiveUp: giveUp, Actor: ann}
	if !giveUp {
		s.External = "ticket"
	}
	return b.operator.SettleOperation(b.ctx, s)
}

// trip is the task "trip", whose compensation has failed at the hotel.
type trip struct {
	*held
	flight, hotel, refused protocol.OperationID
}

func (b *bundle) failedTrip() trip {
	h := b.runningAs("trip")
	trip := trip{held: h, flight: h.effect("flight", compensated), hotel: h.effect("hotel", compensated)}
	h.must(store.WriteFail, nil)
	c := b.compensation(h)
	trip.refused = c.undo(trip.hotel, protocol.OperationFailedFinal)
	c.must(store.WriteFail, nil)
	return trip
}

func (b *bundle) withUnsentCall() spot {
	h := b.runningAs("hasty")
	call := h.call("refund", `"once": false`, protocol.OperationPrepared)
	h.must(store.WriteFail, nil)
	b.wantStates("hasty", "refund:not_sent")
	return spot{op: string(call.Claim.OperationID)}
}

func TestFailedUndoHasThreeExits(t *testing.T) {
	t.Parallel()
	for exit, state := range map[string]string{"retry": "undone", "mark": "undone", "give up": "given_up"} {
		b := setup(t)
		trip := b.failedTrip()
		b.wantStates("trip", "flight:standing hotel:undo_failed")
		inbox, err := b.operator.BrowseInbox(b.ctx, false)
		if err != nil || len(inbox) != 1 || inbox[0].Waiting != store.WaitingUndo || inbox[0].OperationID != trip.hotel {
			t.Fatalf("inbox: %+v, %v", inbox, err)
		}
		if err := b.settleEffect(trip.refused, true); err == nil || !strings.Contains(err.Error(), string(trip.hotel)) {
			t.Errorf("settling the undo itself: %v", err)
		}
		b.wantRefusal(store.RetryTask{TaskID: "trip", Fresh: true, RepeatEffects: true}, "compensating")

		if exit == "retry" {
			b.noError(b.retry(store.RetryTask{TaskID: protocol.TaskID("compensate/" + trip.lease.RunID.String())}))
		} else {
			b.noError(b.settleEffect(trip.hotel, exit == "give up"))
		}
		c := b.compensation(trip.held)
		if b.originals(c)[0] == "succeeded" != (exit == "retry") {
			t.Errorf("%s: the compensation reads %v", exit, b.originals(c))
		} else if exit == "retry" {
			c.undo(trip.hotel, protocol.OperationSucceeded)
		}
		b.wantStates("trip", "flight:being_undone hotel:"+state)
		for _, id := range []protocol.OperationID{trip.flight, trip.hotel, b.running().effect("live", compensated)} {
			if err := b.settleEffect(id, false); !errors.Is(err, protocol.ErrNotAllowed) {
				t.Errorf("settling %s: %v", id, err)
			}
		}
		c.undo(trip.flight, protocol.OperationSucceeded)
		c.must(store.WriteComplete, nil)
		if inbox, err := b.operator.BrowseInbox(b.ctx, false); err != nil || len(inbox) > 0 {
			t.Errorf("inbox: %+v, %v", inbox, err)
		}
		b.requireHealthy()
		b.erase("trip")
	}
}

func TestSettlingDoesNotRestartACancelledCompensation(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.runningAs("t")
	h.effect("flight", compensated)
	hotel := h.effect("hotel", compensated)
	h.must(store.WriteFail, nil)
	b.cancel(b.compensation(h).lease.RunID)
	b.noError(b.settleEffect(hotel, true))
	b.wantStates("t", "flight:undo_failed hotel:given_up")
}

func TestNoRetryBuildsOnAnUndoneEffect(t *testing.T) {
	t.Parallel()
	b := setup(t)
	order := b.runningAs("order")
	charge := order.effect("charge", compensated)
	shipping, ship := b.child(order, "ship")
	ship.must(store.WriteFail, nil)
	b.failAndUndo(order, charge)
	b.wantRefusal(store.RetryTask{TaskID: shipping}, "parent_compensated")
	b.wantRefusal(store.RetryTask{TaskID: shipping, RepeatEffects: true}, "")
	b.wantRefusal(store.RetryTask{TaskID: "order", Fresh: true, RepeatEffects: true}, "child_live")

	first := b.runningAs("seats")
	seat := first.effect("seat", inherited)
	b.failAndUndo(b.continued(first, "seats"), seat)
	b.wantRefusal(store.RetryTask{TaskID: "seats", Fresh: true, RepeatEffects: true}, "chain_compensated")

	parent := b.runningAs("detached")
	staying, stay := b.child(parent, "stay")
	b.failAndUndo(stay, stay.effect("hold", compensated))
	parent.must(store.WriteFail, nil)
	b.wantRefusal(store.RetryTask{TaskID: "detached", RepeatEffects: true}, "child_compensated")
	b.wantRefusal(store.RetryTask{TaskID: staying, Fresh: true, RepeatEffects: true}, "")
	b.wantRefusal(store.RetryTask{TaskID: "detached"}, "")

	parent = b.runningAs("by-hand")
	_, child := b.child(parent, "book")
	booked := child.effect("book", compensated)
	child.must(store.WriteComplete, nil)
	parent.must(store.WriteFail, nil)
	b.noError(b.settleEffect(booked, false))
	b.wantStanding(parent)
	b.wantRefusal(store.RetryTask{TaskID: "by-hand"}, "compensated")
}

func TestEffectWithoutACompensationIsSettledAfterAFailure(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.runningAs("parcel")
	shipped := h.call("ship", `"once": false`, protocol.OperationSucceeded).Claim.OperationID
	if b.settleEffect(shipped, false) == nil {
		t.Error("the effect of a live run was settled")
	}
	h.must(store.WriteFail, nil)
	if b.settleEffect(shipped, true) == nil {
		t.Error("an undo that does not exist was given up")
	}
	b.noError(b.settleEffect(shipped, false))
	b.wantStates("parcel", "ship:undone")
	b.wantRefusal(store.RetryTask{TaskID: "parcel"}, "compensated")
	b.requireHealthy()
}

func TestRequestsThatPredateAnAmendmentAwaitApproval(t *testing.T) {
	t.Parallel()
	for request, hold := range map[string]string{`{"id": {"$ref": "result#/id"}, "amount": 900}`: "approval", `{"ids": [{"$ref": "result#/id"}]}`: ""} {
		b := setup(t)
		wantHold := func(id protocol.OperationID, want string) {
			t.Helper()
			if got := b.shown(id).Hold; got != want {
				t.Errorf("%s: %s has the hold %q, want %q", request, id, got, want)
			}
		}
		h, undo := b.runningAs("t"), `"compensate": {"tool": "undo", "request": `+request+`}`
		original := b.shown(h.call("charge", undo, protocol.OperationPrepared).Claim.OperationID)
		amended, err := b.operator.AmendOperation(b.ctx, store.Amendment{OperationID: original.OperationID, Digest: original.Digest, Request: []byte(`90`), Actor: ann})
		b.noError(err)
		b.finishNext(original.Tool, protocol.OperationSucceeded)
		wantHold(h.call("refund", `"undoes": "charge"`, protocol.OperationPrepared).Claim.OperationID, hold)
		h.must(store.WriteFail, nil)
		c := b.compensation(h)
		wantHold(c.undo(amended, protocol.OperationPrepared), hold)
		c.must(store.WriteFail, nil)
		b.noError(b.settleEffect(amended, false))
		b.compensation(h).must(store.WriteComplete, nil)

		b.noError(b.retry(store.RetryTask{TaskID: "t", Fresh: true, RepeatEffects: true}))
		h = b.acquire(b.activeRun("t"), ttl)
		wantHold(h.call("other", undo, protocol.OperationPrepared).Claim.OperationID, "")
		wantHold(h.call("charge", undo, protocol.OperationPrepared).Claim.OperationID, "approval")
		b.requireHealthy()
	}
}

func TestChildrenAreUndoneFirstAndTheKeyIsKept(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent := b.starts(b.task(withKey("k", 1, 0)))[0]
	next := b.task(withKey("k", 1, 0))
	parent.effect("network", compensated)
	_, child := b.child(parent, "machine")
	machine := child.effect("machine", compensated)
	b.cancel(parent.lease.RunID)
	b.relay()
	outer, inner := b.compensation(parent), b.compensation(child)
	b.starts()
	b.requireHealthy()

	inner.undo(machine, protocol.OperationFailedFinal)
	inner.must(store.WriteFail, nil)
	b.asSuperuser(`UPDATE leasehold.slot_updates SET due_at = now()`)
	b.starts(next)
	awaited := b.text(`SELECT coalesce(leasehold.awaited_failed_undo($1), '')`, outer.lease.RunID.String())
	if got := b.originals(outer)[0]; got != "unknown" || awaited != string(machine) {
		t.Errorf("the parent's compensation reads %s, and waits for %q", got, awaited)
	}
	b.noError(b.settleEffect(machine, true))
	b.compensation(child).must(store.WriteComplete, nil)
	if got := b.originals(outer)[0]; got != "succeeded" {
		t.Errorf("the parent's compensation reads %s", got)
	}
}

func TestFailedChildIsArchivedWithItsParent(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent := b.runningAs("t")
	_, child := b.child(parent, "ship")
	child.must(store.WriteFail, nil)
	b.relay()
	b.age("2 hours")
	if moved := b.archive(afterAnHour); moved.Tasks != 0 {
		t.Fatalf("archived %+v under a live parent", moved)
	}
	b.cancel(parent.lease.RunID)
	b.age("2 hours")
	if moved := b.archive(afterAnHour); moved.Tasks != 2 {
		t.Errorf("archived %+v", moved)
	}
}

func TestRepeatThatWaitedForADeniedCallAwaitsApproval(t *testing.T) {
	t.Parallel()
	b := setup(t)
	holder := b.call("refund", strings.Replace(oncePerInvoice, "{", `{"approval":true,`, 1), `{"invoice":1}`)
	waiter := b.refund("")
	b.noError(b.operator.DenyOperation(b.ctx, store.Approval{OperationID: holder.ID, Digest: holder.Digest, Actor: ann}))
	b.decideRepeats()
	if hold := b.shown(waiter.ID).Hold; hold != "approval" {
		t.Errorf("hold %q", hold)
	}
	if why := b.text(`SELECT evidence::text FROM leasehold.operation_journal WHERE kind = 'hold' ORDER BY entry DESC LIMIT 1`); !strings.Contains(why, "denied") {
		t.Errorf("reason %s", why)
	}
}

func TestLedgerComparesARepeatWithItsHolder(t *testing.T) {
	t.Parallel()
	b := setup(t)
	request := func(amount, purpose, mac string) string {
		return `{"invoice":1,"amount":` + amount + `,"card":{"$sealed":{"box":"AA","for":"` + purpose + `","mac":"1.` + strings.Repeat(mac, 32) + `","v":1}}}`
	}
	b.call("refund", oncePerInvoice, request("100", "a", "a")).send(protocol.OperationSucceeded)
	for body, want := range map[string]protocol.Comparison{
		request("100", "a", "a"): protocol.RequestSame, request("100", "a", "b"): protocol.RequestDifferent,
		request("900", "b", "b"): protocol.RequestDifferent, request("100", "b", "b"): protocol.RequestUnknown,
	} {
		repeat := b.call("refund", oncePerInvoice, body)
		b.decideRepeats()
		ops, err := b.worker.ReadOperations(b.ctx, []protocol.Lease{repeat.lease}, []protocol.OperationID{repeat.ID})
		if err != nil || len(ops) != 1 || ops[0].Comparison != want {
			t.Errorf("%s: %+v, %v; want %s", body, ops, err, want)
		}
	}
}

func TestSettledOperationIsErasedDuringAQuery(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.runningAs("t")
	id := b.unknown(h, "order", `{"class": "operation_query"}`, "unknown")
	b.cancel(h.lease.RunID)
	b.noError(b.settleEffect(id, false))
	b.take("order")
	b.erase("t")
	if tables := b.tablesWith(string(id)); slices.Contains(tables, "tool_operations") {
		t.Errorf("the operation is still in %v", tables)
	}
}

func TestCompensationAwaitsApprovalAfterAnAmendedUndo(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.runningAs("t")
	charge := h.effect("charge", compensated)
	refund := b.shown(h.call("refund", `"undoes": "charge"`, protocol.OperationPrepared).Claim.OperationID)
	_, err := b.operator.AmendOperation(b.ctx, store.Amendment{OperationID: refund.OperationID, Digest: refund.Digest, Request: []byte(`90`), Actor: ann})
	b.noError(err)
	h.must(store.WriteFail, nil)
	if hold := b.shown(b.compensation(h).undo(charge, protocol.OperationPrepared)).Hold; hold != "approval" {
		t.Errorf("the undo has the hold %q", hold)
	}
}

func TestUndoAfterARetryOutranksGivingUp(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.runningAs("t")
	charge := h.effect("charge", compensated)
	h.must(store.WriteFail, nil)
	b.compensation(h).must(store.WriteFail, nil)
	b.noError(b.settleEffect(charge, true))
	b.compensation(h).must(store.WriteComplete, nil)
	b.wantRefusal(store.RetryTask{TaskID: "t"}, "")
	h = b.acquire(b.activeRun("t"), ttl)
	h.call("refund", `"undoes": "charge"`, protocol.OperationSucceeded)
	b.wantStates("t", "charge:undone")
	h.must(store.WriteFail, nil)
	b.wantRefusal(store.RetryTask{TaskID: "t"}, "")
}

func TestSettledOperationIsArchived(t *testing.T) {
	t.Parallel()
	b := setup(t)
	s := b.settled()
	b.cancel(parse(t, s.run))
	b.age("100 hours")
	b.archive(afterAnHour)
	if b.shown(protocol.OperationID(s.op)).ArchivedAt == nil {
		t.Error("the operation is not archived")
	}
}
