package store_test

import (
	"fmt"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// waitingRepeats adds n intents that each have an open holder and a repeat. n is a multiple of 100.
func (b *bundle) waitingRepeats(n int) {
	b.t.Helper()
	for batch := range 2 * n / 100 {
		h, ops := b.running(), make([]store.NewOperation, 100)
		for i := range ops {
			ops[i] = h.operation(fmt.Sprint("s", i), "idle", oncePerInvoice, fmt.Sprintf(`{"invoice":%d}`, batch/2*100+i))
		}
		h.must(store.WritePlan, func(w *store.Write) { w.StepID, w.Operations = "s0", ops })
	}
	b.decideRepeats()
}

func TestUnrelatedCallDoesNotReadAllWaitingRepeats(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	wantGrowth(t, 100, 2, func(n int) int {
		b := setup(t)
		b.waitingRepeats(n)
		b.refunded("")
		return b.buffers(`SELECT leasehold.decide_repeats()`)
	})
}

func TestRepeatsThatWaitForAnUndoStarveNoOther(t *testing.T) {
	t.Parallel()
	b := setup(t)
	first := b.refunded(`"compensate": {"tool": "undo", "request": {}}`)
	undo := first.refund(first.operation("refund.undo", "undo", keyed, `{}`), `"undoes": "refund"`)
	oldest := b.refund("")
	for range 110 {
		b.refund("")
	}
	ofAcme := func() refund {
		h := b.acquire(b.task(func(n *store.NewTask) { n.Tenant = "acme" }), ttl)
		op := h.operation("refund", "refund", oncePerInvoice, `{"invoice":1}`)
		op.ID = "acme" + op.ID[len("default"):]
		return h.refund(op, "")
	}
	holder := ofAcme().send(protocol.OperationSucceeded)
	ofAcme().wantStopped(holder)

	undo.send(protocol.OperationSucceeded)
	oldest.send(protocol.OperationSucceeded)
}

// The sweep stays among the older repeats, so only a wake-up can reach the newest.
func TestEndOfItsHolderWakesARepeat(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(holder refund){
		"rejected":  func(r refund) { r.send(protocol.OperationFailedFinal) },
		"cancelled": func(r refund) { r.b.cancel(r.lease.RunID) },
		"settled": func(r refund) {
			r.send(protocol.OperationUnknown)
			r.b.noError(r.b.operator.SettleOperation(r.b.ctx, store.Settlement{OperationID: r.ID, Revision: 2, External: "OPS-1", Actor: ann}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			b.waitingRepeats(400)
			first, second := b.refund(""), b.refund("")
			second.wantWaiting(first)
			end(first)
			second.send(protocol.OperationSucceeded)
		})
	}
}

func TestRepeatThatArrivesWhileItsHolderEndsIsDecided(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.waitingRepeats(400)
	first := b.refund("")
	b.claim("refund", 1, ttl)
	tx, err := b.db.Conn(t, "").Begin(b.ctx)
	b.noError(err)
	_, err = tx.Exec(b.ctx, `UPDATE leasehold.tool_operations SET status = 'succeeded', result = '{"ok":true}', revision = revision + 1,
	  resolved_by = 'response', dispatch_until = NULL WHERE status = 'dispatching'`)
	b.noError(err)
	second := b.refund("")
	second.wantWaiting(first)
	b.noError(tx.Commit(b.ctx))
	second.wantStopped(first)
}

func TestSweepFindsARepeatWhoseWakeUpIsLost(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.waitingRepeats(100)
	first, second := b.refund(""), b.refund("")
	first.send(protocol.OperationSucceeded)
	b.plant(spot{}, `DELETE FROM leasehold.intent_changes`)
	for range 6 {
		b.decideRepeats()
	}
	second.wantStopped(first)
}

func TestRepeatsThatAreFreedTogetherAreAdmittedOldestFirst(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.waitingRepeats(300)
	for _, holder := range []protocol.TaskID{"task-5", "task-3", "task-1"} {
		b.cancel(b.activeRun(holder))
	}
	b.decideRepeats()
	if got := b.text(`SELECT count(*) || ' ' || (array_agg(operation_id ORDER BY updated_at) = array_agg(operation_id ORDER BY created_at, operation_id))
	  FROM leasehold.tool_operations WHERE status = 'prepared' AND hold IS NULL`); got != "300 true" {
		t.Errorf("admitted, and in order: %s", got)
	}
}
