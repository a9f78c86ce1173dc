package store_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

const withLookup = `{"class":"operation_query","query":true,"max_request_ms":0}`

// startRecovery does what "failover recover" does if no tool has a list.
func (b *bundle) startRecovery() {
	b.t.Helper()
	b.acknowledgeLoss(store.Acknowledgement{Seen: 1, LookUp: true, NoDispatch: true})
	b.noError(b.recovery().StartRecovery(b.ctx))
	b.noError(b.recovery().RecordAudit(b.ctx, nil))
}

func (b *bundle) lookups() dbquery.Lookups {
	return dbquery.Lookups{Pool: b.reconciler.Pool()}
}

type fixedSenders string

func (f fixedSenders) Senders(context.Context, []string) *string { return new(string(f)) }

func (b *bundle) takeLookups(tool string) []dbquery.Lookup {
	b.t.Helper()
	taken, err := b.lookups().Take(b.ctx, map[string]int{tool: 100}, ttl)
	b.noError(err)
	return taken
}

// lookUp gives all lookups of a tool one outcome, without waiting for their backoff.
func (b *bundle) lookUp(tool, kind string) {
	b.t.Helper()
	b.asSuperuser(`UPDATE leasehold.operation_holds SET due_at = now() WHERE failures > 0`)
	for _, l := range b.takeLookups(tool) {
		call, err := b.lookups().Read(b.ctx, l)
		b.noError(err)
		_, err = b.lookups().Readers(b.ctx, l)
		b.noError(err)
		b.noError(b.lookups().Record(b.ctx, l, dbquery.LookupOutcome{Kind: kind, Conclusive: call.SettleLeft <= 0, RemoteID: "r1", Result: []byte(`"found"`)}))
	}
}

func (b *bundle) wantRecoveryWork(want bool) {
	b.t.Helper()
	if due, err := b.reconciler.LookForWork(b.ctx, nil); err != nil || due.Recovery != want {
		b.t.Errorf("the poll reports %+v, %v", due, err)
	}
}

func TestLookupOutlastsTheRelease(t *testing.T) {
	t.Parallel()
	b := setup(t)
	found, absent := b.runningPlan(), b.running()
	b.wantRecoveryWork(false)
	b.acknowledgeLoss(store.Acknowledgement{Seen: 1, LookUp: true})
	b.releaseTool("")
	b.wantClaimed("ship", b.running().plan("new", "ship", withLookup).ID)
	b.wantRecoveryWork(false)

	_, child := b.child(absent, "child")
	late := child.plan("late", "ship", withLookup)
	b.wantClaimed("ship")
	b.wantRecoveryWork(true)
	if due, err := b.lookups().DueTools(b.ctx); err != nil || !slices.Equal(due, []string{"ship"}) {
		t.Errorf("due tools: %v, %v", due, err)
	}
	b.lookUp("ship", "absent")
	b.finishNext("ship", protocol.OperationFailedFinal)
	if b.status(late.ID) != "failed_final" {
		t.Error("the absent call was not sent")
	}
	b.wantHolds("", child.plan("fallback", "post", classNone).ID)

	paid, sibling := found.plan("paid", "pay", withLookup), found.plan("sibling", "mail", classNone)
	b.lookUp("pay", "succeeded")
	if o := b.shown(paid.ID); o.Status != protocol.OperationSucceeded || string(o.Result) != `"found"` {
		t.Errorf("the found call: %+v", o)
	}
	b.wantHolds("failover", sibling.ID, found.plan("next", "mail", classNone).ID)
	b.requireHealthy()
}

func TestOnlyANewAcknowledgementStartsTheLookupsAndAForcedReleaseEndsThem(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	b.loseHistory()
	op := h.plan("first", "pay", withLookup)
	b.wantHolds("failover", op.ID)
	b.noError(b.recovery().StartRecovery(b.ctx))
	b.wantHolds("failover lookup", op.ID)
	if taken := b.takeLookups("pay"); len(taken) > 0 {
		t.Errorf("looked up before an audit: %v", taken)
	}
	b.approve(op)
	b.wantHolds("lookup", op.ID)
	b.releaseAll("", true)
	b.wantClaimed("pay", op.ID, h.plan("second", "pay", withLookup).ID)
}

func TestLookupsWaitFromTheLatestLoss(t *testing.T) {
	t.Parallel()
	b := setup(t)
	op := b.running().plan("s", "pay", `{"class":"operation_query","query":true,"max_request_ms":3600000}`)
	b.startRecovery()
	b.asSuperuser(`UPDATE leasehold.lost_history SET acknowledged_at = now() - interval '1 day', last_acknowledged_at = now() - interval '1 day'`)
	stale := b.takeLookups("pay")[0]
	b.acknowledgeLoss(store.Acknowledgement{Seen: 2, LookUp: true})
	b.releaseTool("")
	b.noError(b.lookups().Record(b.ctx, stale, dbquery.LookupOutcome{Kind: "absent", Conclusive: true}))
	b.lookUp("pay", "absent")
	b.wantHolds("lookup", op.ID)
	b.wantRecoveryWork(false)
	if call, err := b.recovery().ReadHeldCall(b.ctx, op.ID, []byte(`{}`)); err != nil || call.SettleLeft < 30*time.Minute {
		t.Errorf("an audit would wait for %s: %v", call.SettleLeft, err)
	}
}

func TestInconclusiveLookupBecomesAQuestion(t *testing.T) {
	t.Parallel()
	b := setup(t)
	down, answered := b.running().plan("s", "down", withLookup), b.running().plan("s", "dead", withLookup)
	rejected, moved := b.running().plan("s", "strict", withLookup), b.running().plan("s", "moved", withLookup)
	b.acknowledgeLoss(store.Acknowledgement{Seen: 1, LookUp: true})
	b.releaseTool("")
	for range 5 {
		b.wantHolds("lookup", down.ID)
		b.lookUp("down", "unknown")
		b.lookUp("dead", "unknown")
	}
	b.wantQuestion(string(down.ID), "lookup failed: happened refused stopped")
	b.lookUp("down", "absent")
	b.answer(string(answered.ID), "stopped")
	b.wantHolds("", down.ID, answered.ID)

	b.lookUp("strict", "rejected")
	b.wantQuestion(string(rejected.ID), "rejected: happened refused")
	b.asSuperuser(`UPDATE leasehold.lost_history SET senders = '{"moved": ["old"]}'`)
	elsewhere := dbquery.Lookups{Pool: b.reconciler.Pool(), Describer: fixedSenders(`{"moved": {"contract": "new"}}`)}
	b.noError(elsewhere.Record(b.ctx, b.takeLookups("moved")[0], dbquery.LookupOutcome{Kind: "absent", Conclusive: true}))
	b.wantQuestion(string(moved.ID), "other settings: happened refused stopped")
}

func TestFoundCallIsRecordedOnceItsResourceIsFree(t *testing.T) {
	t.Parallel()
	b := setup(t)
	const onAmount = `{"class":"operation_query","query":true,"resource_key":"/amount"}`
	op := b.running().plan("s", "pay", onAmount)
	b.startRecovery()
	b.answer(lostInputs, "repeated")
	b.running().plan("s", "pay", onAmount)
	other := b.claim("pay", 1, ttl)[0]
	b.lookUp("pay", "succeeded")
	b.finish(other, protocol.OperationSucceeded)
	b.lookUp("pay", "succeeded")
	if status := b.status(op.ID); status != "succeeded" {
		t.Errorf("the found call is %s", status)
	}
}
