//go:build ci

package store_test

import (
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/db/localpg"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestDoctorAndStatisticsNameWhatHoldsTheVacuumHorizon(t *testing.T) {
	t.Parallel()
	settings := pgtest.Replicated()
	settings["max_prepared_transactions"], settings["autovacuum"] = "1", "off"
	b := setupWithoutStores(t, pgtest.NewPrivate(t, settings))
	connect := func(dsn string) *pgx.Conn {
		t.Helper()
		conn, err := pgx.Connect(b.ctx, dsn+"&application_name=report")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close(b.ctx) })
		return conn
	}
	run := func(conn *pgx.Conn, sql string) {
		t.Helper()
		if _, err := conn.Exec(b.ctx, sql); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
	}
	admin, elsewhere := connect(b.db.DSN("superuser")), connect(b.db.Cluster.DSN("postgres", localpg.Superuser))
	auditor, reconciler := b.open("auditor", nil), b.open("reconciler", nil)
	// expect ages the horizon. An empty kind means that nothing may be reported.
	expect := func(kind, holder, text string) {
		t.Helper()
		run(admin, `DO $$ BEGIN FOR i IN 1..10001 LOOP PERFORM pg_current_xact_id(); COMMIT; END LOOP; END $$`)
		stats, err := reconciler.LedgerStats(b.ctx)
		if h := stats.Horizon; err != nil || (h.Transactions > 10_000) != (kind != "") || (kind != "" && (h.Kind != kind || h.Holder != holder)) {
			t.Errorf("horizon = %+v, %v; want %s %s", h, err, kind, holder)
		}
		found, err := auditor.Doctor(b.ctx, store.DoctorOptions{Quick: true, Grace: time.Millisecond})
		var rows []string
		for _, f := range found {
			for _, r := range f.Rows {
				if f.Code == "vacuum-horizon-held" {
					rows = append(rows, r.Subject+": "+r.Detail)
				}
			}
		}
		if err != nil || len(rows) != min(len(kind), 1) || !strings.Contains(strings.Join(rows, ""), text) {
			t.Errorf("doctor found %q, %v; want %q", rows, err, text)
		}
	}
	const snapshot = `BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1`

	run(elsewhere, snapshot)
	expect("", "", "")
	run(elsewhere, `ROLLBACK`)

	reader := connect(b.db.DSN("operator"))
	run(reader, snapshot)
	expect("session", "test_operator", "login test_operator, application report")
	run(reader, `ROLLBACK`)

	// The reader's snapshot is old only because of the open transaction.
	run(elsewhere, `BEGIN; SELECT pg_current_xact_id()`)
	run(reader, snapshot)
	expect("session", localpg.Superuser, "database postgres")
	run(elsewhere, `PREPARE TRANSACTION 'forgotten'`)
	expect("prepared_transaction", localpg.Superuser, "prepared transaction 'forgotten'")
	run(elsewhere, `ROLLBACK PREPARED 'forgotten'`)
	run(reader, `ROLLBACK`)

	// The default test setting of the interval rounds to 0 s, which turns feedback off.
	standby := connect(b.db.StandbyWith(t, map[string]string{
		"max_prepared_transactions": "1", "wal_receiver_status_interval": "1s",
	}).DSN(b.db.Name, localpg.Superuser))
	run(standby, `ALTER SYSTEM SET hot_standby_feedback = on`)
	run(standby, `SELECT pg_reload_conf()`)
	run(connect(standby.Config().ConnString()), snapshot)
	b.until("the standby reports its snapshot", func() bool { return b.text(`SELECT count(backend_xmin)::text FROM pg_stat_replication`) == "1" })
	expect("standby", localpg.Superuser, "application walreceiver")

	run(admin, `SELECT pg_create_physical_replication_slot('reports')`)
	run(standby, `ALTER SYSTEM SET primary_slot_name = 'reports'`)
	run(standby, `SELECT pg_reload_conf()`)
	b.until("the slot has the snapshot", func() bool { return b.text(`SELECT count(xmin)::text FROM pg_replication_slots`) == "1" })
	expect("replication_slot", "reports", "replication slot reports")

	// An installation without the watchdog sees less of other logins' sessions.
	run(standby, `ALTER SYSTEM SET hot_standby_feedback = off`)
	run(standby, `SELECT pg_reload_conf()`)
	b.until("the slot has no snapshot", func() bool { return b.text(`SELECT count(xmin)::text FROM pg_replication_slots`) == "0" })
	run(admin, `REVOKE pg_read_all_stats FROM leasehold_owner`)
	run(reader, snapshot)
	expect("session", "test_operator", "login test_operator, application report")
}
