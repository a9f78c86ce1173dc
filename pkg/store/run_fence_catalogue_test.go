package store_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// leaseFunctions are called with stale leases by
// TestStaleLeaseChangesNoRow.
var leaseFunctions = []string{
	"commit_runs", "commit_step", "commit_steps", "renew_leases", "release_leases", "read_runs", "read_journals", "read_runs_operations", "finished_operations",
	"read_events", "read_compensated", "read_traceparent", "commit_entries", "write_chunks", "chunk_is_current", "read_writer_shape",
	"report_steps", "release_large_run", "read_recorded_request", "read_live_writer_shape", "failure_may_undo", "is_last_attempt",
}

func TestStaleLeaseChangesNoRow(t *testing.T) {
	t.Parallel()
	b := setup(t)
	run := b.task(func(n *store.NewTask) { n.TraceParent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01" })
	h := b.acquire(run, ttl)
	op := h.plan("charge", "pay", keyed)
	b.signal(run, "go")
	const state = `SELECT string_agg(x, '|') FROM (
	  SELECT r::text FROM leasehold.agent_runs r UNION ALL SELECT l::text FROM leasehold.worker_leases l UNION ALL
	  SELECT o::text FROM leasehold.tool_operations o UNION ALL SELECT j::text FROM leasehold.run_journal j UNION ALL
	  SELECT q::text FROM leasehold.run_queue q UNION ALL SELECT w::text FROM leasehold.run_waits w UNION ALL
	  SELECT c::text FROM leasehold.run_chunks c UNION ALL SELECT p::text FROM leasehold.running_steps p) s(x)`
	before := b.text(state)

	stale := map[string]protocol.Lease{
		"another owner": {RunID: h.lease.RunID, Owner: protocol.NewOwner(), Epoch: h.lease.Epoch},
		"an old epoch":  {RunID: h.lease.RunID, Owner: h.lease.Owner, Epoch: h.lease.Epoch - 1},
		"a later epoch": {RunID: h.lease.RunID, Owner: h.lease.Owner, Epoch: h.lease.Epoch + 1},
	}
	pool, reader := b.db.Pool(t, "worker"), b.db.Pool(t, "operator")
	for name, l := range stale {
		owner, run := l.Owner.String(), l.RunID.String()
		calls := map[string]struct {
			sql  string
			args []any
		}{
			"renew_leases":   {`SELECT count(*) FILTER (WHERE outcome = 'ok') FROM leasehold.renew_leases(ARRAY[$1::uuid], ARRAY[$2], ARRAY[$3::bigint], 1000, 0)`, []any{run, owner, l.Epoch}},
			"release_leases": {`SELECT count(*) FILTER (WHERE outcome = 'ok') FROM leasehold.release_leases(ARRAY[$1::uuid], ARRAY[$2], ARRAY[$3::bigint])`, []any{run, owner, l.Epoch}},
			"commit_entries": {`SELECT count(*) FILTER (WHERE outcome = 'ok') FROM leasehold.commit_entries($1, $2, $3, $4, gen_random_uuid(),
			     '{plan,plan}', '{s,t}', '{1,2}', 1000, '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', 0)`, []any{run, owner, l.Epoch, h.revision}},
			"write_chunks": {`SELECT cardinality(leasehold.write_chunks(ARRAY[$1::uuid], ARRAY[$2], ARRAY[$3::bigint], ARRAY[$4::bigint],
			     '{s}', '{0}', '{x}', '{}'))`, []any{run, owner, l.Epoch, h.revision}},
			"report_steps":         {`SELECT 0 FROM leasehold.report_steps(ARRAY[$1::uuid], ARRAY[$2], ARRAY[$3::bigint], '{1}', '{s}', '{0}')`, []any{run, owner, l.Epoch}},
			"release_large_run":    {`SELECT (leasehold.release_large_run($1, $2, $3) = 'ok')::integer`, []any{run, owner, l.Epoch}},
			"chunk_is_current":     {`SELECT leasehold.chunk_is_current($1, $2, $3, $4)::integer`, []any{run, owner, l.Epoch, h.revision}},
			"read_runs":            {`SELECT count(*) FROM leasehold.read_runs(ARRAY[$1::uuid], ARRAY[$2], ARRAY[$3::bigint])`, []any{run, owner, l.Epoch}},
			"read_compensated":     {`SELECT count(*) FROM leasehold.read_compensated($1, $2, $3, NULL)`, []any{run, owner, l.Epoch}},
			"read_events":          {`SELECT count(*) FROM leasehold.read_events($1, $2, $3, '{go}')`, []any{run, owner, l.Epoch}},
			"read_traceparent":     {`SELECT count(*) FROM leasehold.read_traceparent($1, $2, $3)`, []any{run, owner, l.Epoch}},
			"read_writer_shape":    {`SELECT count(*) FROM leasehold.read_writer_shape($1, $2, $3, '')`, []any{run, owner, l.Epoch}},
			"read_journals":        {`SELECT count(*) FROM leasehold.read_journals(ARRAY[$1::uuid], ARRAY[$2], ARRAY[$3::bigint])`, []any{run, owner, l.Epoch}},
			"read_runs_operations": {`SELECT count(*) FROM leasehold.read_runs_operations(ARRAY[$1::uuid], ARRAY[$2], ARRAY[$3::bigint])`, []any{run, owner, l.Epoch}},
			"finished_operations":  {`SELECT count(*) FROM leasehold.finished_operations(ARRAY[$1::uuid], ARRAY[$2], ARRAY[$3::bigint], ARRAY[$4])`, []any{run, owner, l.Epoch, string(op.ID)}},

			"read_recorded_request":  {`SELECT count(*) FROM leasehold.read_recorded_request($1, $2, $3, $4)`, []any{run, owner, l.Epoch, string(op.ID)}},
			"read_live_writer_shape": {`SELECT count(*) FROM leasehold.read_live_writer_shape($1, $2, $3, 'reader')`, []any{run, owner, l.Epoch}},
			"is_last_attempt":        {`SELECT count(*) FROM leasehold.is_last_attempt($1, $2, $3)`, []any{run, owner, l.Epoch}},
			"failure_may_undo":       {`SELECT count(*) FROM leasehold.failure_may_undo($1, $2, $3)`, []any{run, owner, l.Epoch}},
		}
		for _, kind := range []string{"step", "checkpoint"} {
			calls["commit_step "+kind] = struct {
				sql  string
				args []any
			}{`SELECT leasehold.commit_step($1, $2, $3, $4, gen_random_uuid(), $5, 's', '1', 1000)::integer`, []any{run, owner, l.Epoch, h.revision, kind}}
		}
		for _, kind := range []string{"step", "checkpoint", "plan", "complete"} {
			calls["commit_steps "+kind] = struct {
				sql  string
				args []any
			}{`SELECT leasehold.commit_steps(ARRAY[$1::uuid], ARRAY[$2], ARRAY[$3::bigint], ARRAY[$4::bigint], ARRAY[gen_random_uuid()],
			     ARRAY[$5], ARRAY['s'], ARRAY['1'::jsonb], ARRAY[1000::bigint], '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}')::integer`, []any{run, owner, l.Epoch, h.revision, kind}}
		}
		for _, kind := range []string{"start", "step", "plan", "checkpoint", "note", "event", "park", "retry", "complete", "fail"} {
			calls["commit_runs "+kind] = struct {
				sql  string
				args []any
			}{`SELECT count(*) FILTER (WHERE outcome = 'ok') FROM leasehold.commit_runs(ARRAY[$1::uuid], ARRAY[$2], ARRAY[$3::bigint],
			     ARRAY[$4::bigint], ARRAY[gen_random_uuid()], ARRAY[$5], ARRAY['s'], ARRAY['1'::jsonb], ARRAY[1000::bigint], ARRAY[0::bigint],
			     '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', 0)`, []any{run, owner, l.Epoch, h.revision, kind}}
		}
		for call, c := range calls {
			var n int
			pool := pool
			if call == "chunk_is_current" {
				pool = reader
			}
			if err := pool.QueryRow(b.ctx, c.sql, c.args...).Scan(&n); err != nil || n != 0 {
				t.Errorf("%s with %s: %d rows, %v", call, name, n, err)
			}
			if after := b.text(state); after != before {
				t.Fatalf("%s with %s changed rows:\n%s\n%s", call, name, before, after)
			}
		}
		covered := func(f string) bool {
			return slices.ContainsFunc(keys(calls), func(c string) bool { return strings.HasPrefix(c, f) })
		}
		for _, f := range leaseFunctions {
			if !covered(f) {
				t.Errorf("%s was not called", f)
			}
		}
	}
}

// A second copy of the lease check would escape the tests and mutants of the first.
func TestOnlyTheFenceComparesEpochs(t *testing.T) {
	t.Parallel()
	comparison := regexp.MustCompile(`\.epoch\s*(=|<>|IS DISTINCT FROM)`)
	var found []string
	for _, f := range setup(t).functions() {
		if comparison.MatchString(f.Source) && !strings.Contains(f.Source, "TG_OP") {
			found = append(found, f.Name)
		}
	}
	if !slices.Equal(found, []string{"lease_is_held"}) {
		t.Errorf("these functions compare epochs: %v", found)
	}
}
