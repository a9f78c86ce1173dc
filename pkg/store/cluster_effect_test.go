//go:build ci

package store_test

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/tool/rules"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func effectWithIntent(op store.NewOperation) store.ListedEffect {
	e := effectOf(op)
	e.Request, e.Digest = op.Body, op.Digest
	return e
}

func TestAuditedEffectIsRecordedWhenItsCallIsMadeAgain(t *testing.T) {
	t.Parallel()
	b := setup(t)
	plan, code := b.runningPlan(), b.running()
	survivor := code.plan("survivor", "pay", classNone)
	if _, err := b.operator.AuditEffect(b.ctx, effectOf(survivor), &ann); !errors.Is(err, protocol.ErrInvalid) {
		t.Errorf("without a loss: %v", err)
	}
	b.loseHistory()
	step, once := plan.operation("step", "pay", classNone, `{}`), plan.operation("once", "pay", oncePerInvoice, `{"invoice":1}`)
	equal := code.operation("equal", "pay", `{"class":"none","once_within_ms":3600000}`, `{"invoice":2}`)
	for range 2 {
		for _, e := range []store.ListedEffect{effectOf(survivor), effectOf(step), effectOf(once), effectWithIntent(equal)} {
			b.applyEffect(e)
		}
	}
	b.releaseTool("")
	plan.planWith(step, "")
	plan.planWith(once, "")
	code.planWith(equal, "")
	b.decideRepeats()
	for _, op := range []store.NewOperation{survivor, step, once, equal} {
		if o := b.shown(op.ID); o.Status != protocol.OperationSucceeded || o.RemoteID != "id-"+string(op.StepID) || string(o.Result) != `{"ok": true}` {
			t.Errorf("%+v", o)
		}
	}
	b.wantClaimed("pay", plan.plan("next", "pay", classNone).ID, code.plan("next", "pay", classNone).ID)
	b.requireHealthy()
}

func TestDerivedIDProvesAnEffectOnlyOfItsWholeRequest(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	b.loseHistory()
	const request = `{"invoice":1}`
	call := func(tool, capabilities, body string) store.NewOperation {
		op := h.operation(tool+":"+protocol.Digest([]byte(request))[:10]+":1", tool, capabilities, body)
		h.planWith(op, "")
		return op
	}
	whole := []store.NewOperation{call("pay", classNone, request), call("once", oncePerInvoice, request)}
	b.decideRepeats()
	for _, op := range whole {
		if v := b.applyEffect(effectOf(op)); !v.Records {
			t.Errorf("%s: %+v", op.Tool, v)
		}
	}

	amended := call("amended", classNone, `{"invoice":2}`)
	_, err := b.operator.AmendOperation(b.ctx, store.Amendment{OperationID: amended.ID, Digest: amended.Digest, Request: []byte(request), Actor: ann})
	b.noError(err)
	amended.ID = amended.ID[:len(amended.ID)-1] + "2"
	unproven := []store.NewOperation{
		amended,
		call("other", classNone, `{"invoice":2}`),
		call("hidden", `{"class":"none","hidden":{"request":["/pin"]}}`, request),
		call("sealed", classNone, request),
	}
	b.reportTools("new", toolRules{"sealed": {Protected: []rules.Field{{Part: "request", Field: "/pin", Action: "encrypt"}}}})
	for _, op := range unproven {
		if v := b.applyEffect(effectOf(op)); v.SameCall || b.status(op.ID) != "prepared" {
			t.Errorf("%s: %+v", op.Tool, v)
		}
	}
}

func TestUnaccountedEffectHoldsItsFamilyPastTheRelease(t *testing.T) {
	t.Parallel()
	b := setup(t)
	agent, other := b.running(), b.running()
	b.loseHistory()
	lost := effectOf(agent.operation("call-1", "pay", keyed, `{"to":"ann"}`))
	b.applyEffect(lost)
	b.releaseTool("")

	// The model now makes another call first.
	first, moved := agent.plan("call-1", "pay", keyed), agent.plan("call-2", "pay", keyed)
	if v := b.applyEffect(lost); v.SameCall || v.Records || v.TaskID != "task-1" {
		t.Errorf("the id alone gave %+v", v)
	}
	b.wantClaimed("pay", other.plan("s", "pay", keyed).ID)
	b.noError(b.markHappened(moved.ID, lost.RemoteID))
	if v := b.applyEffect(lost); v.RecordedAs != moved.ID || v.Keeps {
		t.Errorf("after the decision: %+v", v)
	}
	// The service would answer this key with the result of the other request.
	b.releaseTool("")
	b.wantHolds("failover", first.ID)
	if err := b.operator.ApproveOperation(b.ctx, approvalOf(first)); !errors.Is(err, protocol.ErrNotAllowed) {
		t.Errorf("approve: %v", err)
	}
	b.wantClaimed("pay", agent.plan("call-3", "pay", keyed).ID)
}

func TestAuditedEffectWithoutAResultCannotBeDeniedOrSent(t *testing.T) {
	t.Parallel()
	b := setup(t)
	op := b.running().plan("ship", "ship", classNone)
	b.loseHistory()
	e := effectOf(op)
	e.Result = nil
	b.applyEffect(e)
	b.releaseTool("")
	_, amended := b.operator.AmendOperation(b.ctx, store.Amendment{OperationID: op.ID, Digest: op.Digest, Request: []byte(`{}`), Actor: ann})
	for _, err := range []error{amended, b.operator.DenyOperation(b.ctx, approvalOf(op)), b.operator.ApproveOperation(b.ctx, approvalOf(op))} {
		if !errors.Is(err, protocol.ErrNotAllowed) {
			t.Errorf("decision: %v", err)
		}
	}
	b.wantClaimed("ship")
	b.releaseAll("ship", true)
	b.wantClaimed("ship", op.ID)
}

func TestAuditedEffectOfALostTaskStopsItsRepeats(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.running()
	b.loseHistory()
	early := b.refund("")
	lost := effectWithIntent(early.NewOperation)
	lost.OperationID = "default/01900000-0000-7000-8000-000000000001/refund/1"
	if v := b.applyEffect(lost); !v.RestoresIntent || v.Keeps {
		t.Errorf("%+v", v)
	}
	b.releaseTool("")
	late := b.refund("")
	b.decideRepeats()
	for _, r := range []refund{early, late} {
		if o := b.shown(r.ID); o.Status != protocol.OperationCancelled || o.Repeats == "" {
			t.Errorf("%+v", o)
		}
	}
	if got := b.text(`SELECT result::text FROM leasehold.operation_journal WHERE operation_id = $1 AND kind = 'cancel'`, string(late.ID)); got != `{"ok": true}` {
		t.Errorf("the repeat gets the result %s", got)
	}
	b.noError(b.operator.AllowRepeat(b.ctx, late.ID, ann))
	b.refunded("")
	b.requireHealthy()
}

func TestErasureRemovesAuditedEffects(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	b.loseHistory()
	e := effectOf(h.operation("s", "pay", classNone, `{}`))
	if !b.applyEffect(e).Keeps {
		t.Fatal("the effect was not kept")
	}
	b.cancel(h.lease.RunID)
	b.erase("task-1")
	b.applyEffect(e)
	if n := b.text(`SELECT count(*)::text FROM leasehold.lost_effects`); n != "0" {
		t.Errorf("%s effects are left", n)
	}
}

func TestAuditDoesNotFinishARunThatWasUndone(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.runningPlan()
	charge, last := h.undoable("charge", "pay", classNone), h.operation("last", "pay", classNone, `{}`)
	b.loseHistory()
	undo := effectOf(h.operation("undo", "undo", classNone, `{}`))
	undo.OperationID = protocol.OperationID(b.text(`SELECT 'default/' || leasehold.compensation_run_id($1) || '/undo/1'`, h.lease.RunID.String()))
	for _, e := range []store.ListedEffect{undo, effectOf(last), effectOf(charge)} {
		b.applyEffect(e)
	}
	h.planWith(last, "")
	if got := b.status(charge.ID) + " " + b.status(last.ID); got != "succeeded prepared" {
		t.Errorf("before the cancellation, the calls are %s", got)
	}
	b.cancel(h.lease.RunID)
	if !b.applyEffect(effectOf(last)).Records {
		t.Error("the last call was not recorded after the cancellation")
	}
}

// The lost history sent a call and undid it. Other tasks may then have had the same intent.
func TestUndoOfARecordedEffectFreesOnlyItsOwnTurn(t *testing.T) {
	t.Parallel()
	for _, order := range []string{"own", "own other", "other own", "other own another"} {
		t.Run(order, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			h := b.runningPlan()
			b.loseHistory()
			first := refund{h, h.operation("refund", "refund", oncePerInvoice, `{"invoice":1}`)}
			for name := range strings.FieldsSeq(order) {
				e := effectWithIntent(first.NewOperation)
				if name != "own" {
					e.OperationID = protocol.OperationID("default/01900000-0000-7000-8000-000000000001/" + name + "/1")
				}
				b.applyEffect(e)
			}
			h.planWith(first.NewOperation, `"compensate": {"tool": "undo", "request": {}}`)
			b.decideRepeats()
			b.releaseTool("")
			h.refund(h.operation("refund.undo", "undo", keyed, `{}`), `"undoes": "refund"`).send(protocol.OperationSucceeded)
			repeat := b.refund("")
			b.decideRepeats()
			if order == "own" {
				b.wantClaimed("refund", repeat.ID)
			} else if o := b.shown(repeat.ID); !strings.Contains(string(o.Repeats), "other") {
				t.Errorf("the repeat is %s, and repeats %q", o.Status, o.Repeats)
			}
			standing := b.text(`SELECT leasehold.times_done(i)::text FROM leasehold.operation_intents i WHERE operation_id = $1`, string(first.ID))
			if want := strconv.Itoa(strings.Count(order, "other")); standing != want {
				t.Errorf("%s effects are counted, want %s", standing, want)
			}
			b.requireHealthy()
		})
	}
}

func TestTwoOperatorsRecordAHeldCall(t *testing.T) {
	t.Parallel()
	b := setup(t)
	op := b.running().plan("wire", "wire", `{"class":"none","second_person":true}`)
	b.loseHistory()
	if err := b.markHappened(op.ID, "w1"); b.status(op.ID) != "prepared" {
		t.Fatalf("one operator decided it: %v", err)
	}
	_, err := b.operator.DecideOperation(b.ctx, store.Decision{
		OperationID: op.ID, Revision: b.shown(op.ID).Revision, Status: protocol.OperationSucceeded, RemoteID: "w1", Result: []byte(`{"ok":true}`),
		Actor: store.Actor{Name: "second operator", Reason: "confirmed"},
	})
	b.noError(err)
	b.requireHealthy()
}

func TestEqualIntentKeyDoesNotRecordAnotherRequest(t *testing.T) {
	t.Parallel()
	b := setup(t)
	agent := b.running()
	b.loseHistory()
	lost := effectWithIntent(agent.operation("call", "pay", oncePerInvoice, `{"amount":10,"invoice":1}`))
	b.applyEffect(lost)
	changed := agent.operation("call", "pay", oncePerInvoice, `{"amount":99,"invoice":1}`)
	agent.planWith(changed, "")
	if v := b.applyEffect(lost); v.Records {
		t.Errorf("a second audit: %+v", v)
	}
	b.decideRepeats()
	b.releaseTool("")
	b.wantHolds("failover", changed.ID)
	if err := b.operator.ApproveOperation(b.ctx, approvalOf(changed)); !errors.Is(err, protocol.ErrNotAllowed) {
		t.Errorf("approve: %v", err)
	}
}

func TestCallWithAnAuditedEffectKeepsItsTurn(t *testing.T) {
	t.Parallel()
	b := setup(t)
	survivor := b.refund("")
	b.loseHistory()
	own, later := effectWithIntent(survivor.NewOperation), effectWithIntent(survivor.NewOperation)
	own.Result, later.OperationID = nil, "default/01900000-0000-7000-8000-000000000001/refund/1"
	b.applyEffect(own)
	b.applyEffect(later)
	b.cancel(survivor.lease.RunID)
	b.noError(b.markHappened(survivor.ID, own.RemoteID))
	b.requireHealthy()
}

func TestRepeatWaitsWhileALostHistoryMayHaveUndoneItsHolder(t *testing.T) {
	t.Parallel()
	b := setup(t)
	holder := b.refunded(`"compensate": {"tool": "undo", "request": {}}`)
	b.loseHistory()
	repeat := b.refund("")
	b.decideRepeats()
	b.wantHolds("failover repeat", repeat.ID)
	b.releaseTool("")
	b.decideRepeats()
	if o := b.shown(repeat.ID); o.Status != protocol.OperationCancelled || o.Repeats != holder.ID {
		t.Errorf("after the release: %+v", o)
	}
}

func TestRepeatWaitsUntilASurvivingHolderHasCaughtUp(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.runningPlan()
	b.loseHistory()
	own := h.operation("refund", "refund", oncePerInvoice, `{"invoice":1}`)
	b.applyEffect(effectWithIntent(own))
	b.releaseTool("")
	repeat := b.refund("")
	b.decideRepeats()
	h.planWith(own, "")
	b.decideRepeats()
	b.decideRepeats()
	if o := b.shown(repeat.ID); o.Status != protocol.OperationCancelled || o.Repeats != own.ID {
		t.Errorf("the repeat is %s, and repeats %s", o.Status, o.Repeats)
	}
}

func TestAuditNeedsTheIntentKeyInForce(t *testing.T) {
	t.Parallel()
	b := setup(t)
	lost := effectWithIntent(b.running().operation("s", "refund", oncePerInvoice, `{"invoice":1}`))
	b.reportTools("old", toolRules{"refund": {OnceWithinMS: dayMS}})
	b.reportTools("new", toolRules{"refund": {OnceWithinMS: dayMS, IntentKey: "/invoice"}})
	b.loseHistory()
	if _, err := b.operator.AuditEffect(b.ctx, lost, &ann); !errors.Is(err, protocol.ErrInvalid) {
		t.Fatalf("under another key: %v", err)
	}
	b.dismiss("old")
	if !b.applyEffect(lost).RestoresIntent {
		t.Error("the intent was not restored")
	}
}

func TestAuditObeysADataRuleThatItsCallerLacks(t *testing.T) {
	t.Parallel()
	b := setup(t)
	e := effectOf(b.running().plan("s", "pay", classNone))
	b.reportTools("new", toolRules{"pay": {Protected: []rules.Field{{Part: "result", Field: "/card", Action: "mask"}}}})
	b.loseHistory()
	e.RemoteID, e.Result = "secret", []byte(`{"card":"secret"}`)
	b.applyEffect(e)
	if tables := b.tablesWith("secret"); tables != nil {
		t.Errorf("the value is in %v", tables)
	}
}

func TestRepeatOfALostTaskIsMaskedIfAnyToolHidesAField(t *testing.T) {
	t.Parallel()
	for want, capabilities := range map[string]string{`{"result": [""]} true`: hidesCard, "false": `{"class":"none","max_request_ms":1}`} {
		b := setup(t)
		other := b.running()
		other.plan("look", "crm", capabilities)
		lost := effectWithIntent(other.operation("refund", "refund", oncePerInvoice, `{"invoice":1}`))
		lost.OperationID = "default/01900000-0000-7000-8000-000000000001/refund/1"
		b.loseHistory()
		b.applyEffect(lost)
		b.releaseTool("")
		repeat := b.refund("")
		b.decideRepeats()
		got := b.text(`SELECT concat_ws(' ', j.result, o.capabilities -> 'hidden', EXISTS (SELECT FROM leasehold.tasks_with_hidden_fields(ARRAY[r.task_id]))::text)
		  FROM leasehold.tool_operations o JOIN leasehold.agent_runs r USING (run_id) JOIN leasehold.operation_journal j USING (operation_id)
		  WHERE o.operation_id = $1 AND j.kind = 'cancel'`, string(repeat.ID))
		if got != `{"ok": true} `+want {
			t.Errorf("result, hidden fields and masking of the task: %s, want the listed result and %s", got, want)
		}
		b.requireHealthy()
	}
}

func TestWaitingCallThatMayHaveBeenSentIsNotCancelled(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	const onAmount = `{"class":"none","resource_key":"/amount"}`
	first, onBusyResource := h.plan("first", "ship", onAmount), h.plan("second", "ship", onAmount)
	b.loseHistory()
	// The model makes the call again under another id, so it waits as a repeat of its own effect.
	lost := effectWithIntent(h.operation("call-1", "pay", oncePerInvoice, `{"invoice":1}`))
	b.applyEffect(lost)
	undecided := h.operation("call-2", "pay", oncePerInvoice, `{"invoice":1}`)
	h.planWith(undecided, "")
	b.wantHolds("failover repeat", undecided.ID)

	b.cancel(h.lease.RunID)
	b.wantHolds("failover withdrawn", first.ID, onBusyResource.ID, undecided.ID)
	b.noError(b.markHappened(onBusyResource.ID, ""))
	b.noError(b.markHappened(undecided.ID, lost.RemoteID))
	b.requireHealthy()
}

func TestDeliberateRepeatOfALostTaskIsNotMadeAgain(t *testing.T) {
	t.Parallel()
	for _, listed := range []string{"oldest first", "newest first"} {
		t.Run(listed, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			h := b.runningPlan()
			b.loseHistory()
			first := refund{h, h.operation("refund", "refund", oncePerInvoice, `{"invoice":1}`)}
			effects := []store.ListedEffect{effectWithIntent(first.NewOperation), effectWithIntent(first.NewOperation)}
			effects[1].OperationID = "default/01900000-0000-7000-8000-000000000001/again/1"
			if listed == "newest first" {
				slices.Reverse(effects)
			}
			for _, e := range effects {
				b.applyEffect(e)
			}
			h.planWith(first.NewOperation, "")
			b.decideRepeats()
			b.releaseTool("")

			retried := b.refund(following(first))
			b.decideRepeats()
			if o := b.shown(retried.ID); !strings.Contains(string(o.Repeats), "again") {
				t.Fatalf("the retried repeat is %s, and repeats %q", o.Status, o.Repeats)
			}
			b.noError(b.operator.AllowRepeat(b.ctx, retried.ID, ann))
			b.refunded("")
			b.requireHealthy()
		})
	}
}
