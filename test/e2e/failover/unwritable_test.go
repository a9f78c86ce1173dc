//go:build release

package failover_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"

	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// The processes are idle, so none of their own writes reveals the fault or its end.
func TestReadinessFollowsTheDatabasesAbilityToWrite(t *testing.T) {
	t.Parallel()
	for reason, fail := range map[string]func(*testing.T, *lab.World, *pgtest.DB) (repair func()){
		// Filling a disk needs privileges. A file in place of this directory also makes the server's writes fail.
		"unwritable": func(t *testing.T, _ *lab.World, db *pgtest.DB) func() {
			t.Helper()
			dir := filepath.Join(db.Cluster.Dir(), "data", "base", "pgsql_tmp")
			lab.Until(t, "the directory is replaced", func() bool { return os.RemoveAll(dir) == nil && os.WriteFile(dir, nil, 0o600) == nil })
			return func() {
				if err := os.Remove(dir); err != nil {
					t.Fatal(err)
				}
			}
		},
		// A session keeps the database's default after it is reset.
		"read_only": func(_ *testing.T, w *lab.World, db *pgtest.DB) func() {
			w.Exec(`ALTER DATABASE ` + db.Name + ` SET default_transaction_read_only = on`)
			w.Exec(`SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE starts_with(application_name, 'leasehold ')`)
			return func() { w.Exec(`ALTER DATABASE ` + db.Name + ` RESET default_transaction_read_only`) }
		},
	} {
		t.Run(reason, func(t *testing.T) {
			t.Parallel()
			db := pgtest.NewPrivate(t, nil)
			w := labtest.On(t, db, &programs)
			w.AddTool("pay", lab.NewTool(t), tools.ClassOperationQuery, nil)
			processes := []*lab.Process{w.Start("worker").Ready(), w.Start("dispatcher").Ready(), w.Start("reconciler").Ready()}
			repair := fail(t, w, db)
			for _, p := range processes {
				untilNotReady(w, p, reason)
				w.Until("the metric names the reason", func() bool { return p.Metric(`leasehold_contract_broken{reason="`+reason+`"}`) == 1 })
			}
			if reason == "unwritable" {
				doctor := programs.Run(t, t.TempDir(), []string{"LEASEHOLD_DATABASE_DSN=" + db.DSN("auditor")}, "leasehold", "doctor")
				if doctor.Code != 4 || !strings.Contains(doctor.Out, "server-unwritable") {
					t.Errorf("doctor does not report the disk: %+v", doctor)
				}
			}
			repair()
			for _, p := range processes {
				p.Ready()
			}
			w.UntilRun(w.Submit(store.NewTask{Input: lab.Chain("pay", 1)}), protocol.RunSucceeded)
		})
	}
}

// A quota or another tablespace can refuse writes while the probe succeeds.
func TestDiskFullErrorFailsReadinessUntilItStops(t *testing.T) {
	t.Parallel()
	w := labtest.New(t, &programs)
	w.AddTool("pay", lab.NewTool(t), tools.ClassOperationQuery, nil)
	run := w.Submit(store.NewTask{Input: lab.Chain("pay", 1)})
	w.Exec(`CREATE FUNCTION public.full_disk() RETURNS trigger LANGUAGE plpgsql AS
		$$ BEGIN RAISE disk_full USING MESSAGE = 'No space left on device'; END $$`)
	w.Exec(`CREATE TRIGGER full_disk BEFORE INSERT ON leasehold.lease_journal FOR EACH ROW EXECUTE FUNCTION public.full_disk()`)
	worker := w.Start("worker")
	w.Start("dispatcher")
	untilNotReady(w, worker, "No space left on device")
	w.Exec(`CREATE OR REPLACE FUNCTION public.full_disk() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN NEW; END $$`)
	w.UntilRun(run, protocol.RunSucceeded)
	worker.Ready()
}
