//go:build ci

package store_test

import (
	"fmt"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// payInvoices registers a payment of each of a tenant's first n invoices, in one task.
func (b *bundle) payInvoices(tenant string, n int) {
	b.t.Helper()
	h := b.runningFor(tenant)
	for from := 0; from < n; from += 100 {
		ops := make([]store.NewOperation, min(100, n-from))
		for i := range ops {
			ops[i] = h.operation(fmt.Sprint("s", from+i), "pay", oncePerInvoice, fmt.Sprintf(`{"invoice":%d}`, from+i))
			ops[i].ID = protocol.OperationID(tenant) + ops[i].ID[len("default"):]
		}
		h.must(store.WritePlan, func(w *store.Write) {
			w.StepID = ops[0].StepID
			w.Operations = ops
		})
	}
}

// sendAll makes all operations of a tool that can be claimed succeed, and returns their number.
func (b *bundle) sendAll(tool string) (sent int) {
	b.t.Helper()
	for {
		var results []store.OperationResult
		for _, c := range b.claim(tool, 100, ttl) {
			results = append(results, result(c, protocol.OperationSucceeded))
		}
		if len(results) == 0 {
			return sent
		}
		_, err := b.dispatcher.CompleteOperations(b.ctx, results)
		b.noError(err)
		sent += len(results)
	}
}

func (b *bundle) wantOnePassToStop(tenant string) {
	b.t.Helper()
	if got := b.text(`SELECT count(*)::text FROM leasehold.decide_repeats() WHERE outcome = 'stopped' AND starts_with(operation_id, $1)`, tenant+"/"); got != "1" {
		b.t.Fatalf("one pass stopped %s repeats of tenant %s, want 1", got, tenant)
	}
}

func TestBacklogOfRepeatsIsDecidedUnsentAndDelaysNoOtherTenant(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.payInvoices("large", 2000)
	b.payInvoices("small", 1)
	b.sendAll("pay")
	b.payInvoices("large", 2000)
	b.payInvoices("small", 1)
	b.wantOnePassToStop("small")
	b.decideRepeats()
	stopped := b.text(`SELECT count(repeats)::text FROM leasehold.operation_intents WHERE tenant_id = 'large'`)
	if sent := b.sendAll("pay"); stopped != "2000" || sent != 0 {
		t.Errorf("%s repeats were stopped, and %d sent", stopped, sent)
	}
}

func TestTenantsShareTheWakeUpsAndSweepsOfRepeats(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]string{
		"wake-up": `UPDATE leasehold.operation_intents SET awaits = 'unswept' WHERE turn IS NULL`,
		"sweep":   `DELETE FROM leasehold.intent_changes WHERE tenant_id = 'small'`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			for range 2 {
				b.payInvoices("large", 150)
				b.payInvoices("small", 1)
			}
			b.decideRepeats()
			b.sendAll("pay")
			b.plant(spot{}, change)
			b.wantOnePassToStop("small")
		})
	}
}

func TestSweepOfRepeatsReachesMoreTenantsThanFitInAPass(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.payInvoices("z", 1)
	holder := b.claim("pay", 1, ttl)[0]
	for i := range 2 * 22 {
		b.payInvoices(fmt.Sprint("t", i/2), 1)
	}
	b.payInvoices("z", 1)
	b.decideRepeats()
	b.finish(holder, protocol.OperationSucceeded)
	b.plant(spot{}, `DELETE FROM leasehold.intent_changes`, `DELETE FROM leasehold.repeat_sweeps`)
	b.asSuperuser(`SELECT leasehold.decide_repeats()`)
	b.wantOnePassToStop("z")
}
