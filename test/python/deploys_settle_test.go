//go:build suite && deploys

package python_test

import (
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/python/internal/deploy"
)

// liveRun is what the tables say about an unfinished run. The trial reads them only to pace itself.
type liveRun struct {
	ID, Task string
	// Order is the topmost task.
	Order string
	// Blocked and Hindered are set once a worker has taken the run after the latest deploy or `run continue`.
	// A hindered run has failed an attempt, or lacks a tool.
	Blocked, Hindered bool
	// Awaits is the signal or child for which it is parked, unless that has arrived.
	Awaits string
	// Unsent is the tool of a call that has yet to be sent, or sent again. Refused is set if the app has refused that since the latest deploy.
	Unsent  string
	Refused bool
}

const liveRunsSQL = `
SELECT r.run_id::text, r.task_id, coalesce(origin.input, r.input) ->> 'task',
  -- The execution that is continued past a Do had expected that step. It may block where the next one does not.
  tried AND e.payload ? 'blocked' AND NOT EXISTS (SELECT FROM leasehold.run_journal j
    WHERE j.run_id = r.run_id AND j.epoch = e.epoch AND j.payload #>> '{note,allowed,recorded}' LIKE 'Do %'),
  tried AND (e.kind = 'retry' OR e.payload ? 'missing_tool'),
  CASE WHEN NOT EXISTS (SELECT FROM leasehold.run_events v WHERE v.run_id = r.run_id AND v.name = e.payload #>> '{events,0}')
    THEN coalesce(e.payload #>> '{events,0}', '') ELSE '' END,
  coalesce(o.tool_name, ''),
  EXISTS (SELECT FROM leasehold.operation_journal j WHERE j.operation_id = o.operation_id AND j.basis = 'not_executed' AND j.created_at > $1)
    OR EXISTS (SELECT FROM leasehold.tool_state s WHERE s.tool_name = o.tool_name AND s.updated_at > $1 AND s.paused_until > now())
FROM leasehold.agent_runs r
LEFT JOIN leasehold.agent_runs origin ON 'compensate/' || origin.run_id = r.task_id
LEFT JOIN LATERAL (SELECT kind, coalesce(payload, '{}') AS payload, epoch, created_at FROM leasehold.run_journal j
  WHERE j.run_id = r.run_id ORDER BY revision DESC LIMIT 1) e ON true
LEFT JOIN LATERAL (SELECT * FROM leasehold.tool_operations o WHERE o.run_id = r.run_id AND o.status IN ('prepared', 'unknown') LIMIT 1) o ON true
CROSS JOIN LATERAL (SELECT (e.created_at > $1 AND NOT EXISTS (
  SELECT FROM leasehold.audit_log a JOIN leasehold.lease_journal l USING (run_id)
  WHERE a.action = 'continue' AND a.run_id = r.run_id AND l.epoch = e.epoch AND a.created_at > l.created_at)) IS TRUE AS tried) t
WHERE r.finished_at IS NULL ORDER BY r.task_id`

// settle sends the signals that are due, until nothing moves without the operator. It returns the unfinished runs.
func (tr *deployTrial) settle() (runs []liveRun) {
	tr.t.Helper()
	for _, o := range tr.orders {
		for _, w := range tr.workers {
			if !o.asleep {
				o.ran[w.stage.codeOf(o).Python()] = true
			}
		}
	}
	tr.Within(2*lab.Limit, 250*time.Millisecond, "the runs are at rest", func() bool {
		tr.expectNoReview()
		rows, err := tr.Probe.Query(tr.Ctx, liveRunsSQL, tr.since)
		tr.must(err)
		runs, err = pgx.CollectRows(rows, pgx.RowToStructByPos[liveRun])
		tr.must(err)
		resting := true
		for _, r := range runs {
			if tr.orders[r.Order].mayPass(r.Awaits) {
				_, err := tr.Operator.SendSignal(tr.Ctx, store.Signal{TaskID: protocol.TaskID(r.Task), Name: r.Awaits, Key: r.Awaits, Data: []byte(`"go"`)}, tester)
				tr.must(err)
				resting = false
			}
			resting = resting && tr.rests(r, runs)
		}
		return resting
	})
	return runs
}

func (o *order) mayPass(signal string) bool {
	for n := range o.signals {
		if signal == deploy.Signal(n) {
			return true
		}
	}
	return false
}

func (tr *deployTrial) rests(r liveRun, all []liveRun) bool {
	switch {
	case r.Blocked:
		return true
	case r.Hindered, r.Refused:
		// Before any edit, only a busy machine causes these, and the run has yet to reach its wait.
		return tr.figures["deploys"] > 1
	case r.Unsent != "":
		// The dispatcher may have no entry for it.
		w := tr.stage.entries.workflows[tr.orders[r.Order].Old.Number]
		return !slices.Contains(w.Tools, r.Unsent) && r.Unsent != w.Undo()
	case protocol.TaskID(r.Awaits).IsChild():
		return slices.ContainsFunc(all, func(child liveRun) bool { return child.Task == r.Awaits })
	}
	return r.Awaits != ""
}
