//go:build ci

package store_test

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/pkg/store"
)

// Planning the digest's query for each task once took a third of an archive pass.
func TestDigestsArePlannedOncePerSession(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.continued(b.runningAs("t"), "t").must(store.WriteComplete, nil)
	b.age("3 hours")
	b.archive(afterAnHour)

	plans, cfg := 0, b.probe.Config().ConnConfig
	cfg.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { plans += strings.Count(n.Message, "PLANNER STATISTICS") }
	conn, err := pgx.ConnectConfig(b.ctx, cfg)
	b.noError(err)
	defer conn.Close(b.ctx)
	_, err = conn.Exec(b.ctx, `SET client_min_messages = log; SET log_planner_stats = on; SET plan_cache_mode = force_generic_plan`)
	b.noError(err)
	for range 2 {
		plans = 0
		_, err = conn.Exec(b.ctx, `SELECT leasehold.archive_digest(task_id), leasehold.chain_run_digest(run_id) FROM leasehold.archived_runs`)
		b.noError(err)
	}
	if plans != 1 {
		t.Errorf("a repeated query made %d plans, want only its own", plans)
	}
}
