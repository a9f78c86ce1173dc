//go:build ci

package store_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/store"
)

// withHistory has n old tasks of the workflow "new", each a second older than the one before.
func withHistory(t *testing.T, n int) *bundle {
	t.Helper()
	s := ledgertest.New(t)
	s.AddHistory(1, n)
	return setupIn(t, s.DB)
}

func TestRepeatedPurgeDoesNotReadKeptWorkAgain(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	wantGrowth(t, 1000, 2, func(n int) int {
		b := withHistory(t, n)
		b.purge(store.Retention{{Tenant: "other", PurgeAfter: time.Hour}}, nil)
		return b.buffers(`DO $$ DECLARE run uuid; entry bigint := 0; BEGIN
		  LOOP
		    run := (leasehold.retention_candidates(true, run, 100, '{other}', '{""}', '{""}', '{3600007}')).next;
		    EXIT WHEN run IS NULL;
		  END LOOP;
		  WHILE entry IS NOT NULL LOOP
		    entry := (leasehold.purge_audit(entry, 3600000, 3600000)).next;
		  END LOOP;
		END $$`)
	})
}

func TestPurgeFindsWhatBecomesDueInAScannedRange(t *testing.T) {
	t.Parallel()
	b := withHistory(t, 2500)
	b.plant(spot{},
		`UPDATE leasehold.agent_runs SET queue = 'brief', finished_at = now() - interval '2 hours' WHERE task_id IN ('h-1', 'h-501', 'h-1501')`,
		`UPDATE leasehold.agent_runs SET queue = 'other' WHERE task_id = 'h-701'`)
	want := func(tasks int, rule store.RetentionRule) {
		t.Helper()
		for _, n := range []int{tasks, 0} {
			if got := b.purge(store.Retention{rule}, nil); got.Tasks != n || got.AuditEntries < 3*n {
				t.Fatalf("%+v purged %+v, want %d tasks with their audit entries", rule, got, n)
			}
		}
	}
	want(0, store.RetentionRule{Queue: "brief", PurgeAfter: 3 * time.Hour})
	want(0, store.RetentionRule{Queue: "brief", PurgeAfter: time.Hour, RequireExport: true})
	b.plant(spot{}, `UPDATE leasehold.retention_state SET audit_began_at = audit_began_at - interval '1 hour'`)
	want(3, store.RetentionRule{Queue: "brief", PurgeAfter: time.Hour})
	want(1, store.RetentionRule{Queue: "other", PurgeAfter: 2 * time.Hour})

	// Like a run with a derived id, this one appears in a range after the scan.
	b.plant(spot{}, `UPDATE leasehold.agent_runs SET queue = 'brief', finished_at = now() WHERE task_id = 'h-901'`)
	b.until("the run is due", func() bool {
		return b.text(`SELECT (finished_at < now() - interval '50 ms')::text FROM leasehold.agent_runs WHERE task_id = 'h-901'`) == "true"
	})
	want(1, store.RetentionRule{Queue: "brief", PurgeAfter: time.Millisecond})
}
