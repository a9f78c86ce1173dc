package store_test

import (
	"encoding/json"
	"errors"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func (h *held) parkOn(op protocol.OperationID) {
	h.b.t.Helper()
	h.must(store.WritePark, func(w *store.Write) { w.Wait = store.Wait{Operations: []protocol.OperationID{op}, Timeout: time.Hour} })
}

func TestSettledOperationStaysInTheInboxWhileItsRunWaits(t *testing.T) {
	t.Parallel()
	b, by := setup(t), store.Actor{Name: "olga", Reason: "refunded"}
	h := b.running()
	op := h.plan("charge", "pay", keyed)
	h.parkOn(op.ID)
	lost := result(b.claim("pay", 1, ttl)[0], protocol.OperationUnknown)
	lost.Attention = "no response"
	if err := b.operator.SettleOperation(b.ctx, store.Settlement{OperationID: op.ID, Revision: b.complete(lost).Revision, External: "T-1", Actor: by}); err != nil {
		t.Fatal(err)
	}
	check := func(want int) {
		t.Helper()
		inbox, err1 := b.operator.BrowseInbox(b.ctx, false)
		list, err2 := b.operator.ListOperations(b.ctx, store.OperationFilter{NeedsPerson: true}, store.Page{})
		stats, err3 := b.reconciler.LedgerStats(b.ctx)
		if err := errors.Join(err1, err2, err3); err != nil || len(inbox) != want || len(list) != want || int(stats.NeedsPerson) != want {
			t.Errorf("inbox %d, list %d, metric %d, %v; want %d", len(inbox), len(list), stats.NeedsPerson, err, want)
		}
	}
	check(1)
	b.cancel(h.lease.RunID)
	check(0)
}

// A wake-up locks the queue row and then the wait. The other order would deadlock with it.
func TestCancelLocksTheQueueRowBeforeTheWait(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	h.parkOn(h.plan("charge", "pay", keyed).ID)
	wake := b.db.Conn(t, "")
	if _, err := wake.Exec(b.ctx, `BEGIN; SELECT FROM leasehold.run_queue FOR UPDATE`); err != nil {
		t.Fatal(err)
	}
	cancelled := make(chan error, 1)
	go func() { cancelled <- b.operator.CancelRun(b.ctx, h.lease.RunID, store.Actor{Name: "olga"}) }()
	b.until("the cancel waits", func() bool {
		return b.text(`SELECT count(*)::text FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'`) == "1"
	})
	_, err := wake.Exec(b.ctx, `SELECT FROM leasehold.run_waits FOR UPDATE NOWAIT; COMMIT`)
	if err := errors.Join(err, <-cancelled); err != nil {
		t.Error(err)
	}
}

func TestPlanMarkedOnceIsRefusedAfterAnEarlierVersionSucceeded(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	op := h.plan("charge", "pay", keyed)
	b.complete(result(b.claim("pay", 1, ttl)[0], protocol.OperationSucceeded))
	op.ID, op.EffectVersion = op.ID[:len(op.ID)-1]+"2", 2
	got := h.write(store.WritePlan, func(w *store.Write) {
		w.Operations, w.Payload = []store.NewOperation{op}, json.RawMessage(`{"calls":[{"operation_id":"`+op.ID+`","once":true}]}`)
	})
	if !errors.Is(got.Err, protocol.ErrOpenOperations) {
		t.Errorf("plan = %v, want ErrOpenOperations", got.Err)
	}
}

func TestRejectionReasonLeavesOutProtectedData(t *testing.T) {
	t.Parallel()
	b := setup(t)
	for _, c := range []struct{ capabilities, response, want string }{
		{keyed, `{"error":"no such zip"}`, `rejected: status 422: {"error": "no such zip"}`},
		{keyed, `{"token":{"$sealed":{}}}`, `rejected: status 422`},
		{`{"class":"none","hidden":{"result":["/name"]}}`, `{"name":"Ann"}`, `rejected`},
	} {
		op := b.running().plan("ship", "post", c.capabilities)
		rejection := result(b.claim("post", 1, ttl)[0], protocol.OperationFailedFinal)
		rejection.Result, rejection.Evidence = json.RawMessage(c.response), json.RawMessage(`{"status":422}`)
		b.complete(rejection)
		if got := b.text(`SELECT leasehold.rejection_reason($1)`, string(op.ID)); got != c.want {
			t.Errorf("reason = %s, want %s", got, c.want)
		}
	}
}
