//go:build suite

package replay_test

import "github.com/leasehold/leasehold/pkg/protocol"

// noLateEvidenceSQL lets a run go before its claims would have expired, which takes an hour here.
const noLateEvidenceSQL = `CREATE OR REPLACE FUNCTION leasehold.evidence_ends_at(p leasehold.tool_operations) RETURNS timestamptz
	LANGUAGE sql AS 'SELECT p.created_at'`

// retireSQL selects the finished runs that no retry in the model needs: those of the root that have
// continued as new, and those of its succeeded children. Store.ArchiveTasks would also take a failed
// child. It selects none unless $2 is the root's active run, which keeps the root live.
const retireSQL = `SELECT json_agg(r.run_id) FROM leasehold.agent_runs r JOIN leasehold.agent_tasks t USING (task_id)
	WHERE r.tenant_id = $1 AND r.status = 'succeeded' AND (t.task_id = $1 OR t.task_id LIKE 'child/%' AND t.active_run_id = r.run_id)
	  AND EXISTS (SELECT FROM leasehold.agent_tasks WHERE task_id = $1 AND active_run_id = $2)`

// retire archives or purges a trial's finished runs, as its mode says. run is about to be executed.
func (w *world) retire(t *trial, run protocol.RunID) {
	runs := query[[]string](w, retireSQL, t.name, run.String())
	if len(runs) == 0 {
		return
	}
	if t.mode == archived {
		w.archivedRuns.Add(query[int64](w, `SELECT runs FROM leasehold.archive_runs($1, '{""}', '{""}', '{""}', '{1}', 'test')`, runs))
	} else {
		w.purgedRuns.Add(query[int64](w, `SELECT runs FROM leasehold.purge_runs($1, '{""}', '{""}', '{""}', '{1}', '{false}', false, 'test', 'test')`, runs))
	}
}
