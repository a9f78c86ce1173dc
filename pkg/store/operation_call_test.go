//go:build ci

package store_test

import (
	"testing"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestCallWithAnAuthorizedResendIsNotReportedAsCancelled(t *testing.T) {
	t.Parallel()
	b := setup(t)
	const call = "mcp-call/1"
	h := b.acquire(b.task(func(n *store.NewTask) { n.TaskID, n.Workflow = call, "plan" }), ttl)
	op := h.plan("call", "pay", classNone)
	refused := result(b.claim("pay", 1, ttl)[0], protocol.OperationUnknown)
	refused.Basis = "not_executed"
	b.complete(refused)
	b.noError(b.operator.AuthorizeResend(b.ctx, op.ID, b.shown(op.ID).Revision, false, ann))

	if view, err := dbquery.ReadCall(b.ctx, b.operator.Pool(), call); err != nil || view.Unsent {
		t.Errorf("the caller can still withdraw it: %+v, %v", view, err)
	}
	b.cancel(h.lease.RunID)
	if view, err := dbquery.ReadCall(b.ctx, b.operator.Pool(), call); err != nil || view.Status != "cancelled" {
		t.Errorf("after the cancellation, which ends the authorization: %+v, %v", view, err)
	}
	b.noError(b.operator.AuthorizeResend(b.ctx, op.ID, b.shown(op.ID).Revision, false, ann))
	if view, err := dbquery.ReadCall(b.ctx, b.operator.Pool(), call); err != nil || view.Status != "pending" {
		t.Errorf("after a new authorization: %+v, %v", view, err)
	}
}
