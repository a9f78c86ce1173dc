//go:build suite && deploys

package python_test

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// checkReport is the output of `run check`.
type checkReport struct {
	Checked int
	Groups  []struct {
		Verdict, Reason, Recorded, Requested string

		Runs []struct {
			ID string `json:"run_id"`
		}
	}
	Entries []struct{ Tool, Problem string }
}

// check runs `run check` with the code of the next stage and a reading login, and judges its report.
func (tr *deployTrial) check(next stage) {
	tr.reported = nil
	environ := slices.Concat(tr.environ, []string{"LEASEHOLD_DATABASE_DSN=" + tr.DB.DSN("auditor"), "RELEASE=" + next.entries.file})
	requests := tr.service.requests()
	result := programs.Run(tr.t, tr.modules, environ, "goworker",
		"run", "check", "--app", next.app.app, "--config", tr.configFile(next.entries, tr.workers[0].app), "-o", "json")
	var report checkReport
	if json.Unmarshal([]byte(result.Out), &report) != nil {
		tr.checkFault("no run check", fmt.Sprintf("exit code %d: %s", result.Code, result.Errors))
		return
	}
	// Beside another worker, a blocked run may go on at any time.
	if len(tr.workers) == 1 && tr.service.requests() != requests {
		tr.checkFault("check ran a step", "the service got a request")
	}
	tr.figures["runs checked"] += report.Checked
	tr.reported = map[string]bool{}
	misfits := false
	for _, g := range report.Groups {
		misfits = misfits || g.Verdict == "misfit"
		for _, r := range g.Runs {
			tr.reported[r.ID] = true
			tr.figures["reported as "+g.Verdict]++
			o := tr.orders[tr.Text(`SELECT input ->> 'task' FROM leasehold.agent_runs WHERE run_id = $1`, r.ID)]
			if o == nil {
				tr.checkFault("unchanged code reported", fmt.Sprintf("a compensation: %+v", g))
			} else if code := next.codeOf(o); len(o.ran) == 1 && o.ran[code.Python()] && !code.HasBug() {
				tr.fault("unchanged code reported", o, fmt.Sprintf("%+v", g))
			} else if g.Verdict == "missing_workflow" || g.Verdict == "misfit" && o.isFree(next) {
				tr.fault("free edit reported", o, fmt.Sprintf("%+v", g))
			}
		}
	}
	if misfits && result.Code != 4 || len(report.Groups)+len(report.Entries) == 0 && result.Code != 0 {
		tr.checkFault("wrong exit code", fmt.Sprintf("%d: %s", result.Code, result.Errors))
	}
	tr.judgeEntries(next, report)
}

// judgeEntries requires that exactly the tools whose entry was printed from another signature are reported.
func (tr *deployTrial) judgeEntries(next stage, report checkReport) {
	for i, app := range next.app.workflows {
		printed := next.entries.workflows[i]
		tools := slices.Concat(app.Tools, printed.Tools, []string{app.Undo()})
		listed := slices.ContainsFunc(report.Entries, func(e struct{ Tool, Problem string }) bool { return slices.Contains(tools, e.Tool) })
		if listed == app.SameSignatures(printed) {
			tr.checkFault("wrong report of entries", fmt.Sprintf("%s (%s): %+v", tools[0], tr.subjects[i].Edit.Name, report.Entries))
		}
	}
}

func (tr *deployTrial) checkFault(kind, detail string) {
	tr.figures["FAULT "+kind]++
	tr.t.Errorf("%s: %s", kind, detail)
}

// isFree reports whether a stage has the order's edit, and that must fit all that the order has recorded.
func (o *order) isFree(s stage) bool {
	free := o.language == "go" && o.Edit.FreeInGo || o.language == "python" && o.Edit.FreeInPython
	return free && s.codeOf(o).Python() == o.New.Python()
}

// block is a mismatch at which a run has parked.
type block struct {
	Run, Order string
	Mismatch   protocol.Mismatch
	// Moved is set if the run had begun or made a step in this stage.
	Moved bool
}

const blocksSQL = `
SELECT DISTINCT ON (j.run_id, j.payload -> 'blocked') j.run_id::text, coalesce(origin.input, r.input) ->> 'task', j.payload -> 'blocked',
  r.created_at > $1 OR EXISTS (SELECT FROM leasehold.run_journal p
    WHERE p.run_id = j.run_id AND p.revision < j.revision AND p.created_at > $1 AND p.kind <> 'park')
FROM leasehold.run_journal j JOIN leasehold.agent_runs r USING (run_id)
LEFT JOIN leasehold.agent_runs origin ON 'compensate/' || origin.run_id = r.task_id
WHERE j.kind = 'park' AND j.payload ? 'blocked' AND j.created_at > $1
ORDER BY j.run_id, j.payload -> 'blocked', j.revision`

// judgeBlocks compares the blocks of the current stage with the check before it.
func (tr *deployTrial) judgeBlocks() {
	rows, err := tr.Probe.Query(tr.Ctx, blocksSQL, tr.since)
	tr.must(err)
	blocks, err := pgx.CollectRows(rows, pgx.RowToStructByPos[block])
	tr.must(err)
	mixed := len(tr.workers) > 1
	for _, b := range blocks {
		o := tr.orders[b.Order]
		switch {
		case b.Mismatch.Recorded == "":
			tr.figures["blocks on a bug or an entry"]++
			continue
		case mixed && b.Moved:
			// One release has written this step after the check, and the other has met it. The next check must report it.
			tr.figures["blocks between two releases"]++
			continue
		case tr.reported != nil && !tr.reported[b.Run]:
			tr.fault("unreported block", o, b.Mismatch.String())
		}
		tr.figures["blocks on a recorded step"]++
		if o.mustFit {
			tr.fault("not freed", o, b.Mismatch.String())
		} else if o.isFree(tr.stage) {
			tr.fault("free edit blocks", o, b.Mismatch.String())
		}
	}
}

// requests counts the effects and reads so far.
func (s *service) requests() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := len(s.log)
	for _, reads := range s.reads {
		n += reads
	}
	return n
}
