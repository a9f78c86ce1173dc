//go:build ci

package store_test

import (
	"fmt"
	"testing"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestOneTenantCannotFillTheInboxOfAnother(t *testing.T) {
	t.Parallel()
	b := setup(t)
	ask := func(tenant string, n int) {
		h := b.acquire(b.task(func(task *store.NewTask) { task.Tenant = tenant }), ttl)
		h.must(store.WritePlan, func(w *store.Write) {
			for i := range n {
				op := h.operation(fmt.Sprint("s", i), "pay", approved, `{}`)
				op.ID, _ = protocol.NewOperationID(tenant, h.lease.RunID, op.StepID, 1)
				w.StepID, w.Operations = op.StepID, append(w.Operations, op)
			}
		})
	}
	for range 10 {
		ask("busy", 100)
	}
	ask("quiet", 1)
	ctx := control.WithCaller(b.ctx, access.Person{Role: access.Viewer, Scope: access.Scope{Tenants: "quiet"}})
	if n, err := control.New(b.operator, control.Options{}).CountInbox(ctx); n != 1 {
		t.Errorf("%d entries: %v", n, err)
	}
}
