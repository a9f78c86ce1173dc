package store_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/tool/rules"
	"github.com/leasehold/leasehold/pkg/store"
)

func (b *bundle) recovery() dbquery.Recovery { return dbquery.RecoveryOn(b.operator.Pool()) }

// wantLeftOut releases a tool, and compares the tasks that are left out and their reasons.
func (b *bundle) wantLeftOut(tool, want string) {
	b.t.Helper()
	done, err := b.recovery().ReleaseCaughtUp(b.ctx, tool, false, ann.Name, ann.Reason)
	b.noError(err)
	var got []string
	for _, l := range done.LeftOut {
		got = append(got, fmt.Sprint(l.Task, " ", l.Reason))
	}
	if strings.Join(got, ", ") != want {
		b.t.Errorf("left out %q, want %q", got, want)
	}
}

func TestReleaseLeavesOutTasksThatAreCatchingUp(t *testing.T) {
	t.Parallel()
	b := setup(t)
	mails, naps, pays, sleeps := b.runningAs("mails"), b.runningAs("naps"), b.runningAs("pays"), b.runningAs("sleeps")
	first := mails.plan("first", "mail", classNone)
	pays.plan("pay", "pay", keyed)
	b.runningAs("waits").parkForGo()
	late := b.runningAs("late")
	b.loseHistory()
	b.asSuperuser(`UPDATE leasehold.lost_history SET since = now() - interval '1 hour'`)
	naps.must(store.WritePark, func(w *store.Write) { w.Wait.Timeout = 10 * time.Minute })
	sleeps.must(store.WritePark, func(w *store.Write) { w.Wait.Timeout = 2 * time.Hour })
	if events, err := b.recovery().PossibleEvents(b.ctx, []byte("null")); err != nil || len(events) != 1 || events[0].Task != "waits" || events[0].Subject != "go" {
		t.Errorf("possible events: %v, %v", events, err)
	}

	b.wantLeftOut("post", "late runnable, mails other_tool, naps timer, pays sending")
	b.noError(b.recovery().RecordAudit(b.ctx, nil))
	late.parkForGo()
	b.wantLeftOut("", "late unaudited, mails unaudited, naps timer, pays sending")
	b.wantHolds("failover", first.ID)

	b.noError(b.recovery().RecordAudit(b.ctx, []string{string(first.ID)}))
	b.wantLeftOut("", "naps timer, pays sending")
	b.wantHolds("", first.ID, mails.plan("second", "post", classNone).ID)
	_, child := b.child(pays, "child")
	b.wantHolds("failover", pays.plan("next", "mail", classNone).ID, child.plan("below", "post", classNone).ID)
	if lagging, err := b.recovery().LaggingFamilies(b.ctx); err != nil || len(lagging) != 2 {
		t.Errorf("lagging: %v, %v", lagging, err)
	}
	if p, err := b.recovery().RecoveryProgress(b.ctx); err != nil || !p.Unfinished || !p.Audited {
		t.Errorf("progress: %+v, %v", p, err)
	}
}

func TestLookupNeedsTheDataRulesInForce(t *testing.T) {
	t.Parallel()
	b := setup(t)
	op := b.running().plan("s", "pay", classNone)
	mask := []rules.Field{{Part: "result", Field: "/card", Action: "mask"}}
	b.reportTools("new", toolRules{"pay": {Protected: mask}})
	b.loseHistory()
	for _, protects := range [][]rules.Field{{}, mask} {
		reader, _ := json.Marshal(rules.Sender{Protects: protects})
		call, err := b.recovery().ReadHeldCall(b.ctx, op.ID, reader)
		if err != nil || call.LacksDataRule != (len(protects) == 0) || !call.Fixed {
			t.Errorf("with %v: %+v, %v", protects, call, err)
		}
	}
	e := effectOf(op)
	e.Protects = []byte(`[]`)
	if b.applyEffect(e).Records {
		t.Error("a result was stored without the rule")
	}
}

func TestHeldCallIsAnnouncedAsPossiblyDone(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.notify(chatRoute())
	b.running().needingApproval("s")
	b.loseHistory()
	for _, want := range []string{"may have happened", "needs approval"} {
		if got := b.notify(chatRoute()); len(got) != 1 || !strings.Contains(got[0].Text, want) {
			t.Errorf("announced %+v, want %q", got, want)
		}
		b.releaseTool("")
	}
}

func TestReleaseDoesNotUndoAPlanThatHasTimedOutSinceTheLoss(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.acquire(b.task(func(n *store.NewTask) { n.TaskID, n.Workflow = "late", "plan" }), ttl)
	h.effect("pay", `"compensate": {"tool": "refund", "request": {}}`)
	b.loseHistory()
	h.must(store.WriteFail, nil)
	undo := b.acquire(parse(t, b.text(`SELECT run_id::text FROM leasehold.agent_runs WHERE workflow = 'compensation'`)), ttl).plan("undo", "refund", classNone)
	if events, err := b.recovery().PossibleEvents(b.ctx, []byte("null")); err != nil || len(events) != 1 || events[0].Kind != "success" {
		t.Errorf("possible events: %v, %v", events, err)
	}
	b.wantLeftOut("", "late timed_out")
	b.wantHolds("failover", undo.ID)
}

func TestReleaseDoesNotUndoARunThatHasRacedSinceTheLoss(t *testing.T) {
	t.Parallel()
	const selection = `{"select":{"winner":"go"}}`
	for _, tt := range []struct {
		name, entry, failure      string
		inChild, beforeLoss, sent bool
	}{
		{name: "a selection", entry: selection},
		{name: "a selection in a child", entry: selection, inChild: true},
		{name: "a cancellation", entry: `{"cancel":{"steps":["slow"]}}`},
		{name: "a handled timeout", entry: `{"note":{"expired":{"step_id":"slow","depth":1}}}`},
		{name: "a returned timeout", entry: `{"note":{"final":true,"overdue":true}}`},
		{name: "a signal that was not there", entry: `{"note":{"empty":true}}`},
		{name: "a handled error of a read", entry: `{"note":{"error":{"message":"down"}}}`},
		{name: "a returned error of a read", entry: `{"do":1}`, failure: `{"failed_steps":["read"]}`},
		{name: "a returned error of a call", entry: `{"do":1}`, failure: `{"failed_steps":["pay"]}`, sent: true},
		{name: "a selection before the loss", entry: selection, beforeLoss: true, sent: true},
		{name: "no race", entry: `{"do":1}`, sent: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			h := b.runningAs("order")
			h.effect("pay", `"compensate": {"tool": "refund", "request": {}}`)
			racer := h
			if tt.inChild {
				_, racer = b.child(h, "child")
			}
			if !tt.beforeLoss {
				b.loseHistory()
			}
			racer.record(store.WriteStep, "race", tt.entry)
			if tt.beforeLoss {
				b.loseHistory()
			}
			h.record(store.WriteFail, "", cmp.Or(tt.failure, "{}"))
			b.relay()
			undo := b.acquire(parse(t, b.text(`SELECT run_id::text FROM leasehold.agent_runs WHERE workflow = 'compensation'`)), ttl).plan("undo", "refund", classNone)
			events, err := b.recovery().PossibleEvents(b.ctx, []byte("null"))
			b.noError(err)
			if tt.sent {
				b.wantLeftOut("", "")
				b.wantHolds("", undo.ID)
			} else {
				b.wantLeftOut("", "order timed_out")
				b.wantHolds("failover", undo.ID)
			}
			if reported := len(events) == 1 && events[0].Kind == "success"; reported == tt.sent {
				t.Errorf("possible events: %v", events)
			}
		})
	}
}
