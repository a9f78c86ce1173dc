//go:build release

package model_test

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/google/uuid"
)

// view is the state of one sequence, in a form that both the model and the database can produce.
type view struct {
	Runs       []runView
	Operations []operationView
}

type runView struct {
	ID, From, Status string
	Active           bool // the newest run of its task
	Revision         int64
	Attempts         int
	Owner            string
	Epoch            int64
	Live             bool
	Queue            string // "", "now" or "later"
	Wait             []string
	Terms            []string
	Journal          []string
}

type operationView struct {
	ID, Status string
	Revision   int64
	Held       bool
}

// viewSQL reads the state of all runs of one workflow. It runs after every instant lifetime has
// expired, so its result does not depend on timing.
const viewSQL = `
SELECT json_build_object(
  'Runs', (SELECT coalesce(json_agg(json_build_object(
      'ID', r.run_id, 'From', coalesce(r.resumed_from::text, ''), 'Status', r.status,
      'Active', t.active_run_id = r.run_id, 'Revision', r.revision, 'Attempts', r.attempts,
      'Owner', coalesce(l.owner, ''), 'Epoch', coalesce(l.epoch, 0),
      'Live', l.owner IS NOT NULL AND l.expires_at > clock_timestamp(),
      'Queue', CASE WHEN q.run_id IS NULL THEN '' WHEN q.available_at <= clock_timestamp() THEN 'now' ELSE 'later' END,
      'Wait', (SELECT json_agg(a.id ORDER BY a.id) FROM unnest(w.operations) AS a(id) JOIN leasehold.tool_operations o
               ON o.operation_id = a.id WHERE o.status NOT IN ('succeeded','failed_final','cancelled')),
      'Terms', (SELECT json_agg(j.owner ORDER BY j.epoch) FROM leasehold.lease_journal j WHERE j.run_id = r.run_id),
      'Journal', (SELECT json_agg(concat_ws(' ', j.revision, j.kind, coalesce(j.owner, '-'), coalesce(j.epoch, 0), j.call_id)
                  ORDER BY j.revision) FROM leasehold.run_journal j WHERE j.run_id = r.run_id)
    ) ORDER BY r.run_id), '[]')
    FROM leasehold.agent_runs r JOIN leasehold.agent_tasks t USING (task_id)
    LEFT JOIN leasehold.worker_leases l USING (run_id)
    LEFT JOIN leasehold.run_queue q USING (run_id) LEFT JOIN leasehold.run_waits w USING (run_id)
    WHERE r.workflow = $1),
  'Operations', (SELECT coalesce(json_agg(json_build_object(
      'ID', o.operation_id, 'Status', o.status, 'Revision', o.revision, 'Held', o.hold IS NOT NULL
    ) ORDER BY o.operation_id), '[]')
    FROM leasehold.tool_operations o JOIN leasehold.agent_runs r USING (run_id) WHERE r.workflow = $1))`

func (w *world) view() view {
	v := view{Runs: []runView{}, Operations: []operationView{}}
	for _, r := range w.runs {
		v.Runs = append(v.Runs, r.view())
		for _, o := range r.ops {
			v.Operations = append(v.Operations, o.view())
		}
	}
	slices.SortFunc(v.Runs, func(a, b runView) int { return cmp.Compare(a.ID, b.ID) })
	slices.SortFunc(v.Operations, func(a, b operationView) int { return cmp.Compare(a.ID, b.ID) })
	return v
}

func (r *run) view() runView {
	v := runView{
		ID: r.id.String(), Status: string(r.status), Active: r.task.active == r, Revision: int64(r.revision),
		Attempts: r.attempts, Owner: text(uuid.UUID(r.owner), ""), Live: r.live, Queue: r.queue.view(),
	}
	if r.alive() { // the row goes with its run
		v.Epoch = int64(r.epoch)
	}
	if r.from != nil {
		v.From = r.from.id.String()
	}
	for _, o := range r.wait {
		v.Wait = append(v.Wait, string(o.id))
	}
	slices.Sort(v.Wait)
	for _, owner := range r.terms {
		v.Terms = append(v.Terms, owner.String())
	}
	for i, e := range r.journal {
		v.Journal = append(v.Journal, words(i+1, e.kind, text(uuid.UUID(e.owner), "-"), int64(e.epoch), text(uuid.UUID(e.call), "any")))
	}
	return v
}

func (p *place) view() string {
	switch {
	case p == nil:
		return ""
	case p.later:
		return "later"
	}
	return "now"
}

func (o *operation) view() operationView {
	return operationView{ID: string(o.id), Status: string(o.status), Revision: int64(o.revision), Held: o.held}
}

func text(id uuid.UUID, none string) string {
	if id == uuid.Nil {
		return none
	}
	return id.String()
}

// parseView decodes the result of viewSQL. It masks the call ids that the database generated, which
// the model cannot know.
func parseView(raw []byte, model view) (view, error) {
	var v view
	if err := json.Unmarshal(raw, &v); err != nil {
		return view{}, err
	}
	for i := range v.Runs {
		for j, line := range v.Runs[i].Journal {
			if i < len(model.Runs) && j < len(model.Runs[i].Journal) {
				v.Runs[i].Journal[j] = likeAny(line, model.Runs[i].Journal[j])
			}
		}
	}
	return v, nil
}
