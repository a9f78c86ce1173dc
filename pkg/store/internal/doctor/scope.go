package doctor

import (
	"strings"

	"github.com/google/uuid"
)

// Scope selects the runs that are examined by the checks that read the history of runs. The zero value selects all
// rows.
//
// Such a check selects the rows to examine from the CTEs named checked_*, which this file defines. It looks related
// rows up in the real tables, so a run's relatives need not be in the scope.
type Scope struct {
	// From and Before bound the run ids, which are ordered by time. A zero Before is no bound.
	From, Before uuid.UUID
	// Open adds the older runs that are live, or have an open operation or a live child.
	Open bool
}

func (s Scope) whole() bool { return s.From == uuid.Nil && s.first() }

// first reports whether s starts at the newest run. Some rows belong to no run, such as evidence without an operation. Only the
// first scope examines those, so that a series of scopes reports each of them once.
func (s Scope) first() bool { return s.Before == uuid.Nil }

// Includes reports whether c has anything to examine in s.
func (s Scope) Includes(c Check) bool { return s.first() || c.scoped() }

func (c Check) scoped() bool { return strings.Contains(c.sql, "checked_") }

// prepare returns the statement that sets the planner up for c, if any, and the definitions of the
// checked_ tables.
func (s Scope) prepare(c Check) (settings, tables string) {
	switch {
	case s.whole() && c.Scans != "":
		return scanSettingsSQL, allRowsSQL
	case s.whole() || c.Group != Ledger:
		return "", ""
	case c.scoped():
		return lookupSettingsSQL, rangeRowsSQL
	}
	return lookupSettingsSQL, ""
}

// scanSettingsSQL forces hash joins, which take linear time, for checks that read whole tables. Without good statistics,
// the planner may choose a nested loop on the step id. That is very slow, because all runs of a workflow have the same
// step ids. PostgreSQL still uses a nested loop where no other join is possible.
const scanSettingsSQL = `SELECT set_config('enable_nestloop', 'off', true), set_config('enable_mergejoin', 'off', true),
  set_config('jit', 'off', true)`

// lookupSettingsSQL forces index lookups, in the order in which a check joins its tables.
const lookupSettingsSQL = `SELECT set_config('enable_hashjoin', 'off', true), set_config('enable_mergejoin', 'off', true),
  set_config('enable_seqscan', 'off', true), set_config('enable_material', 'off', true),
  set_config('join_collapse_limit', '1', true), set_config('jit', 'off', true)`

const allRowsSQL = `WITH checked_runs AS NOT MATERIALIZED (SELECT * FROM leasehold.agent_runs),
  checked_run_journal AS NOT MATERIALIZED (SELECT * FROM leasehold.run_journal),
  checked_lease_journal AS NOT MATERIALIZED (SELECT * FROM leasehold.lease_journal),
  checked_operations AS NOT MATERIALIZED (SELECT * FROM leasehold.tool_operations),
  checked_tasks AS NOT MATERIALIZED (SELECT * FROM leasehold.agent_tasks),
  checked_events AS NOT MATERIALIZED (SELECT * FROM leasehold.run_events),
  checked_intents AS NOT MATERIALIZED (SELECT * FROM leasehold.operation_intents),
  checked_operation_journal AS NOT MATERIALIZED (SELECT * FROM leasehold.operation_journal)
`

const inRange = `x.run_id >= $4 AND x.run_id < $5`

// These fragments are used as "SELECT * FROM " + TABLE + inRangeOrOpen + TABLE + ofOpenRun. That query selects the rows
// whose run_id is in the scope's range or in open_runs. It uses the table's index on run_id.
const (
	inRangeOrOpen = ` x WHERE ` + inRange + ` UNION ALL SELECT y.* FROM open_runs r CROSS JOIN LATERAL (SELECT * FROM `
	ofOpenRun     = ` x WHERE x.run_id = r.run_id OFFSET 0) y OFFSET 0`
)

// Each branch of open_runs matches a partial index.
const rangeRowsSQL = `WITH live_runs AS (SELECT r.run_id, r.task_id FROM leasehold.agent_runs r WHERE r.status IN ('pending','running')),
  open_runs AS (
    SELECT x.run_id FROM (
      SELECT r.run_id FROM live_runs r
      UNION SELECT (SELECT c.parent_run_id FROM leasehold.child_tasks c WHERE c.task_id = r.task_id) FROM live_runs r
      UNION SELECT o.run_id FROM leasehold.tool_operations o WHERE o.status = 'prepared' AND o.hold IS NULL
      UNION SELECT o.run_id FROM leasehold.tool_operations o WHERE o.status = 'prepared' AND o.hold IS NOT NULL
      UNION SELECT o.run_id FROM leasehold.tool_operations o WHERE o.status = 'dispatching'
      UNION SELECT o.run_id FROM leasehold.tool_operations o WHERE o.status = 'unknown' AND o.next_attempt_at IS NOT NULL
      UNION SELECT o.run_id FROM leasehold.tool_operations o WHERE o.status = 'unknown' AND o.attention IS NOT NULL OFFSET 0) x
    WHERE $6 AND x.run_id < $4),
  checked_runs AS (SELECT * FROM leasehold.agent_runs` + inRangeOrOpen + `leasehold.agent_runs` + ofOpenRun + `),
  checked_run_journal AS (SELECT * FROM leasehold.run_journal` + inRangeOrOpen + `leasehold.run_journal` + ofOpenRun + `),
  checked_lease_journal AS (SELECT * FROM leasehold.lease_journal` + inRangeOrOpen + `leasehold.lease_journal` + ofOpenRun + `),
  checked_operations AS (SELECT * FROM leasehold.tool_operations` + inRangeOrOpen + `leasehold.tool_operations` + ofOpenRun + `),
  checked_tasks AS (
    SELECT t.* FROM (SELECT DISTINCT task_id FROM checked_runs) r
    CROSS JOIN LATERAL (SELECT * FROM leasehold.agent_tasks x WHERE x.task_id = r.task_id OFFSET 0) t OFFSET 0),
  checked_events AS (
    SELECT x.* FROM (SELECT DISTINCT task_id FROM checked_runs) r
    CROSS JOIN LATERAL (SELECT * FROM leasehold.run_events e WHERE e.task_id = r.task_id OFFSET 0) x
    WHERE ` + inRange + ` OR x.run_id IN (SELECT run_id FROM open_runs) OFFSET 0),
  checked_intents AS (
    SELECT i.* FROM checked_operations o
    CROSS JOIN LATERAL (SELECT * FROM leasehold.operation_intents x WHERE x.operation_id = o.operation_id OFFSET 0) i OFFSET 0),
  checked_operation_journal AS (
    SELECT j.* FROM checked_operations o
    CROSS JOIN LATERAL (SELECT * FROM leasehold.operation_journal x WHERE x.operation_id = o.operation_id OFFSET 0) j
    UNION ALL
    SELECT * FROM leasehold.operation_journal j WHERE $7 AND j.entry > 0 AND j.from_status IS NULL
      AND NOT EXISTS (SELECT FROM leasehold.tool_operations o WHERE o.operation_id = j.operation_id OFFSET 0) OFFSET 0)
`
