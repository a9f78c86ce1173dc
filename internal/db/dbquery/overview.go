package dbquery

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbcall"
)

// OverviewSQL counts queued runs, leases and open operations.
const OverviewSQL = `SELECT clock_timestamp(),
    (SELECT count(*) FROM (SELECT FROM leasehold.run_queue q WHERE NOT q.ready AND q.available_at > now() LIMIT 10000) x),
    (SELECT count(*) FROM (SELECT FROM leasehold.run_waits LIMIT 10000) x),
    l.leases, l.expired, l.next_ms, l.taken_over,
    (SELECT count(*) FROM (SELECT FROM leasehold.tool_operations o WHERE o.status = 'dispatching' LIMIT 10000) x),
    coalesce((SELECT t.n_tup_ins FROM pg_stat_user_tables t WHERE t.relid = 'leasehold.run_journal'::regclass), 0),
    coalesce((SELECT t.n_tup_ins FROM pg_stat_user_tables t WHERE t.relid = 'leasehold.operation_journal'::regclass), 0),
    (SELECT coalesce(jsonb_agg(jsonb_build_array(s.status, s.tool_name, s.operations, s.oldest_ms, s.attention)), '[]')
     FROM leasehold.ledger_stats() s)
  FROM (
    SELECT count(*) AS leases, count(*) FILTER (WHERE h.expires_at <= clock_timestamp()) AS expired,
      coalesce(extract(epoch FROM min(h.expires_at) FILTER (WHERE h.expires_at > clock_timestamp()) - clock_timestamp()) * 1000, 0)::bigint
        AS next_ms,
      count(*) FILTER (WHERE j.taken) AS taken_over
    FROM (SELECT x.run_id, x.epoch, x.expires_at FROM leasehold.worker_leases x WHERE x.owner IS NOT NULL LIMIT 10000) h
    LEFT JOIN LATERAL (
      SELECT y.previous_owner IS NOT NULL AS taken FROM leasehold.lease_journal y
      WHERE y.run_id = h.run_id AND y.epoch = h.epoch OFFSET 0) j ON true
  ) l`

// throughputSQL counts the runs and takeovers of each minute of the last hour.
const throughputSQL = `WITH hour AS (SELECT date_trunc('minute', now()) - interval '59 min' AS at),
  recent AS MATERIALIZED (
    SELECT r.run_id, r.status, r.created_at FROM unnest(ARRAY['pending','running','succeeded','failed','cancelled']) t(status)
    CROSS JOIN LATERAL (
      SELECT x.run_id, x.status, x.created_at FROM leasehold.agent_runs x
      WHERE x.status = t.status AND x.created_at >= (SELECT at FROM hour)
      ORDER BY x.created_at DESC LIMIT 10000) r),
  terms AS MATERIALIZED (
    SELECT j.created_at FROM (SELECT * FROM recent ORDER BY created_at DESC LIMIT 2000) r
    CROSS JOIN LATERAL (
      SELECT y.created_at FROM leasehold.lease_journal y
      WHERE y.run_id = r.run_id AND y.previous_owner IS NOT NULL AND y.kind = 'acquire' OFFSET 0) j)
  SELECT m.at, coalesce(r.succeeded, 0), coalesce(r.failed, 0), coalesce(r.cancelled, 0), coalesce(r.live, 0), coalesce(t.n, 0)
  FROM hour, generate_series(hour.at, hour.at + interval '59 min', interval '1 min') m(at)
  LEFT JOIN (
    SELECT date_trunc('minute', x.created_at) AS at, count(*) FILTER (WHERE x.status = 'succeeded') AS succeeded,
      count(*) FILTER (WHERE x.status = 'failed') AS failed, count(*) FILTER (WHERE x.status = 'cancelled') AS cancelled,
      count(*) FILTER (WHERE x.status IN ('pending','running')) AS live
    FROM recent x GROUP BY 1) r ON r.at = m.at
  LEFT JOIN (SELECT date_trunc('minute', x.created_at) AS at, count(*) AS n FROM terms x GROUP BY 1) t ON t.at = m.at
  ORDER BY m.at`

// FleetSessionsSQL lists the connected processes.
const FleetSessionsSQL = `SELECT role, program, address, connections, busy, since, last_active FROM leasehold.fleet_sessions()`

// WorkerLoadsSQL counts the leases of each worker.
const WorkerLoadsSQL = `SELECT coalesce(nullif(j.worker, ''), 'unnamed'), count(*), count(*) FILTER (WHERE h.expires_at <= clock_timestamp()),
    count(*) FILTER (WHERE j.previous_owner IS NOT NULL),
    coalesce(extract(epoch FROM min(h.expires_at) - clock_timestamp()) * 1000, 0)::bigint, max(j.created_at)
  FROM (SELECT x.run_id, x.epoch, x.expires_at FROM leasehold.worker_leases x WHERE x.owner IS NOT NULL LIMIT 10000) h
  CROSS JOIN LATERAL (
    SELECT y.worker, y.previous_owner, y.created_at FROM leasehold.lease_journal y
    WHERE y.run_id = h.run_id AND y.epoch = h.epoch OFFSET 0) j
  GROUP BY 1 ORDER BY 1`

// toolActivitySQL counts the operations of recent runs by tool.
const toolActivitySQL = `WITH recent AS MATERIALIZED (
    SELECT s.run_id FROM unnest(ARRAY['pending','running','succeeded','failed','cancelled']) t(status)
    CROSS JOIN LATERAL (
      SELECT x.run_id, x.created_at FROM leasehold.agent_runs x WHERE x.status = t.status
      ORDER BY x.created_at DESC LIMIT 500) s
    ORDER BY s.created_at DESC LIMIT 500)
  SELECT o.tool_name, count(*) FILTER (WHERE o.status = 'succeeded'), count(*) FILTER (WHERE o.status = 'failed_final'),
    count(*) FILTER (WHERE o.status = 'unknown'), count(*) FILTER (WHERE o.status = 'cancelled'),
    count(*) FILTER (WHERE o.status = 'prepared'), count(*) FILTER (WHERE o.status = 'dispatching'), count(*)
  FROM recent r
  CROSS JOIN LATERAL (
    SELECT x.tool_name, x.status FROM leasehold.tool_operations x WHERE x.run_id = r.run_id OFFSET 0) o
  GROUP BY 1 ORDER BY 1`

// Minute counts the runs created in one minute by their current status. See
// [Throughput] for the limits.
type Minute struct {
	At        time.Time `json:"at"`
	Succeeded int64     `json:"succeeded"`
	Failed    int64     `json:"failed"`
	Cancelled int64     `json:"cancelled"`
	Live      int64     `json:"live"`
	// Takeovers counts the leases taken over from an unresponsive owner in this minute, among the
	// newest runs.
	Takeovers int64 `json:"takeovers"`
}

// Throughput returns the counts for each of the last 60 minutes, oldest first. It counts at most 10,000 runs of each
// status, and the takeovers of the newest 2,000 runs.
func Throughput(ctx context.Context, pool *pgxpool.Pool) ([]Minute, error) {
	return dbcall.Query(ctx, pool, dbcall.Retried("read the throughput", throughputSQL), pgx.RowToStructByPos[Minute])
}

// ToolActivity counts a tool's operations in recent runs by status.
type ToolActivity struct {
	Tool                                                              string
	Succeeded, Failed, Unknown, Cancelled, Prepared, Dispatching, All int64
}

// ReadToolActivity counts the operations of the newest 500 runs, by tool.
func ReadToolActivity(ctx context.Context, pool *pgxpool.Pool) ([]ToolActivity, error) {
	return dbcall.Query(ctx, pool, dbcall.Retried("count operations of tools", toolActivitySQL), pgx.RowToStructByPos[ToolActivity])
}
