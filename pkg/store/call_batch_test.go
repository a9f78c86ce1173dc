//go:build ci

package store_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// onEachRow runs a statement before each write of a row. In it, n counts these writes in the transaction.
func (b *bundle) onEachRow(write, statement string) {
	b.t.Helper()
	b.asSuperuser(`CREATE FUNCTION public.slow() RETURNS trigger LANGUAGE plpgsql AS $$
	  DECLARE n integer := 1 + coalesce(nullif(current_setting('test.rows', true), '')::integer, 0);
	  BEGIN PERFORM set_config('test.rows', n::text, true); ` + statement + `; RETURN coalesce(NEW, OLD); END $$;
	  CREATE TRIGGER slow BEFORE ` + write + ` FOR EACH ROW EXECUTE FUNCTION public.slow()`)
}

// backgroundLoop is a loop whose work can be added for a tenant.
type backgroundLoop struct {
	add  func(b *bundle, tenant string, n int)
	pass func(b *bundle) error
	// write is what the loop does for each item, and tenant finds its tenant in the trigger.
	write, tenant string
	// left has the items that are not done.
	left string
}

func (b *bundle) runningFor(tenant string) *held {
	return b.acquire(b.task(func(n *store.NewTask) { n.Tenant = tenant }), time.Hour)
}

func sweepLeases(b *bundle) error {
	_, err := b.reconciler.RequeueExpired(b.ctx, 100)
	return err
}

func backgroundLoops() map[string]backgroundLoop {
	const ofTask = `(SELECT tenant_id FROM leasehold.agent_tasks WHERE task_id = OLD.task_id)`
	each := func(add func(b *bundle, tenant string)) func(*bundle, string, int) {
		return func(b *bundle, tenant string, n int) {
			for range n {
				add(b, tenant)
			}
		}
	}
	return map[string]backgroundLoop{
		"repeats": {
			add: func(b *bundle, tenant string, n int) {
				b.payInvoices(tenant, n)
				b.sendAll("pay")
				b.payInvoices(tenant, n)
			},
			pass:  func(b *bundle) error { _, err := b.worker.DecideRepeats(b.ctx); return err },
			write: "UPDATE ON leasehold.operation_intents", tenant: "OLD.tenant_id", left: "tool_operations WHERE hold = 'repeat'",
		},
		"deadlines": {
			add: each(func(b *bundle, tenant string) {
				b.task(func(n *store.NewTask) {
					n.Tenant = tenant
					n.Deadline = time.Unix(1, 0)
				})
			}),
			pass: sweepLeases, write: "DELETE ON leasehold.run_queue", tenant: "OLD.tenant_id", left: "run_queue",
		},
		"children": {
			add: each(func(b *bundle, tenant string) {
				_, child := b.child(b.runningFor(tenant), "c")
				child.must(store.WriteComplete, nil)
			}),
			pass: sweepLeases, write: "DELETE ON leasehold.child_updates", tenant: ofTask, left: "child_updates",
		},
		"signals": {
			add: each(func(b *bundle, tenant string) {
				b.asSuperuser(`INSERT INTO leasehold.pending_signals (task_id, run_id, name, data, sender)
				  SELECT task_id, run_id, 'go', '1', 'test' FROM leasehold.agent_runs WHERE run_id = $1`, b.runningFor(tenant).lease.RunID.String())
			}),
			pass: sweepLeases, write: "DELETE ON leasehold.pending_signals", tenant: ofTask, left: "pending_signals",
		},
		"concurrency keys": {
			add: each(func(b *bundle, tenant string) {
				b.task(func(n *store.NewTask) {
					n.Tenant = tenant
					n.ConcurrencyKey = protocol.NewOwner().String()
				})
			}),
			pass:  func(b *bundle) error { _, err := b.worker.AcquireRuns(b.ctx, requestFor(0)); return err },
			write: "INSERT ON leasehold.run_queue", tenant: "NEW.tenant_id", left: "slot_updates",
		},
	}
}

// The oldest items belong to a tenant whose every item times out. So does any batch of more than two.
func TestLoopsGetPastBatchesAndTenantsThatTimeOut(t *testing.T) {
	t.Parallel()
	for name, loop := range backgroundLoops() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			loop.add(b, "slow", 2)
			loop.add(b, "other", 5)
			b.onEachRow(loop.write, `IF n > 2 OR `+loop.tenant+` = 'slow' THEN RAISE query_canceled; END IF`)
			wantLeft := func(want string) {
				t.Helper()
				for pass := 0; b.text(`SELECT count(*)::text FROM leasehold.`+loop.left) != want; pass++ {
					if err := loop.pass(b); pass == 200 {
						t.Fatalf("more than %s items are left: %v", want, err)
					}
				}
			}
			wantLeft("2")
			b.asSuperuser(`DROP FUNCTION public.slow CASCADE`)
			wantLeft("0")
		})
	}
}

func TestBatchShrinksAfterItsDeadline(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.payInvoices("default", 8)
	b.claim("pay", 8, ttl)
	b.plant(spot{}, `UPDATE leasehold.tool_operations SET dispatch_until = now()`)
	b.onEachRow("UPDATE ON leasehold.tool_operations", `PERFORM pg_sleep(600) WHERE n > 3`)
	b.reconciler.SetBatchTimeout(time.Second)
	b.until("a batch that fits", func() bool {
		_, _ = b.reconciler.ExpireClaims(b.ctx, 8)
		return b.text(`SELECT bool_or(status = 'unknown')::text FROM leasehold.tool_operations`) == "true"
	})
}

func TestSmallerBatchesOfNotificationsLoseNoFailure(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.notify(chatRoute())
	for i := range 25 {
		b.failAs(protocol.TaskID(fmt.Sprint("failed-", i)), "no")
	}
	b.onEachRow("INSERT ON leasehold.notified_events", `IF n > 20 THEN RAISE query_canceled; END IF`)
	const through = `SELECT failed_through::text FROM leasehold.notification_routes`
	before := b.text(through)
	for range 10 {
		_, _ = b.reconciler.SendNotifications(b.ctx, chatRoute())
		if len(b.pendingNotifications()) > 0 {
			break
		}
	}
	if sent := len(b.pendingNotifications()); sent != 1 || b.text(through) != before {
		t.Errorf("%d summaries; the search for failures moved from %s to %s", sent, before, b.text(through))
	}
}
