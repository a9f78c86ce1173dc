//go:build suite

package replay_test

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// violation is a broken invariant. Shrinking keeps its rule.
type violation struct{ rule, detail string }

type violations []violation

func (v *violations) unless(holds bool, rule, detail string) {
	if !holds {
		*v = append(*v, violation{rule, detail})
	}
}

func below(intent, path string) bool { return intent == path || strings.HasPrefix(intent, path+".") }

// checkEffects compares what the code believes with what the remote service has seen.
func checkEffects(t *trial, endings []ending) (v violations) {
	counts := t.counts()
	for intent, n := range counts {
		v.unless(n == 1, "an intent has at most one effect", intent)
		if path, ok := strings.CutSuffix(intent, ".undo"); ok {
			v.unless(counts[path] > 0, "only an effect is compensated", path)
		}
		path, replaced := strings.CutSuffix(intent, ".instead")
		for other := range counts {
			// The ledger cannot know of an effect that an operator has made by hand.
			v.unless(!replaced || other == intent || !below(other, path) || t.healed(other+byHand), "no effect follows the answer that nothing was sent", other)
		}
	}
	t.locked(func() {
		for _, e := range t.effects {
			v.unless(e.Amount == 1, "a stored value is never misread", e.Intent)
		}
	})
	// An interruption starts timeouts again.
	late := fmt.Sprint("r.0.remind", lateReminder)
	v.unless(t.mode == interrupted || t.mode == mixed || !slices.Contains(endings[0].Effects, late), "a replay does not extend a timeout", late)
	for i, end := range endings {
		known := []string{"succeeded", "failed", "cancelled", "refused", "blocked"}
		v.unless(slices.Contains(known, end.Status), "a run ends", end.Status)
		v.unless(end.Status != "blocked" || t.mode == deployed || t.mayBlock.Load(), "unchanged code is not blocked", t.mismatch)
		v.unless(end.Status != "failed" || i < 2, "once the cause is gone, a retry succeeds or is refused", "")
		for _, intent := range end.Report.Done {
			v.unless(counts[intent] > 0 && counts[intent+".undo"] == 0, "each intent of a succeeded run has its effect", intent)
		}
		for _, path := range end.Report.Clean {
			v.unless(counts[path+".cleanup"] == 0, "a succeeded run has not undone its work", path)
		}
	}
	return v
}

// storedRun is a run of a trial.
type storedRun struct {
	RunID        protocol.RunID
	Path, Status string
	// Active reports that it is the newest run of its task.
	Active bool
	// Received counts its signals, and Retried has the errors that ended its attempts.
	Received                       int
	Retried, Discharged, Published []string
}

// checkLedgerOf checks a trial that has ended against the database. accepted counts its signals.
func (w *world) checkLedgerOf(t *trial, last ending, accepted int) (v violations) {
	runs := query[[]storedRun](w, `SELECT json_agg(json_build_object('RunID', r.run_id, 'Path', r.input ->> 'Path', 'Status', r.status,
			'Active', t.active_run_id = r.run_id,
			'Received', j.received, 'Retried', j.retried, 'Discharged', j.discharged, 'Published', j.published))
		FROM (TABLE leasehold.agent_runs UNION ALL TABLE leasehold.archived_runs) r JOIN leasehold.agent_tasks t USING (task_id), LATERAL (
			SELECT count(*) FILTER (WHERE payload #>> '{received,name}' IN ('a', 'b') AND NOT payload -> 'received' ? 'again') AS received,
				json_agg(payload ->> 'error') FILTER (WHERE kind = 'retry') AS retried,
				json_agg(payload -> 'do') FILTER (WHERE payload ? 'publish') AS published,
				json_agg(payload ->> 'discharge') FILTER (WHERE payload ? 'discharge') AS discharged
			FROM (TABLE leasehold.run_journal UNION ALL TABLE leasehold.archived_run_journal) x WHERE run_id = r.run_id) j
		WHERE r.tenant_id = $1 AND r.workflow <> 'compensation'`, t.name)

	var discharged, standing, published []string
	for _, run := range runs {
		view, err := w.scene.Operator.GetRun(w.ctx, run.RunID)
		w.check(err)
		accepted -= run.Received + view.UnreceivedSignals["a"] + view.UnreceivedSignals["b"]
		published = append(published, run.Published...)
		v.unless(len(slices.Compact(slices.Sorted(slices.Values(run.Published)))) == len(run.Published), "a replay publishes nothing", run.Path)
		for _, id := range run.Discharged {
			discharged = append(discharged, strings.TrimSuffix(id, renamed))
		}
		for _, effect := range view.StandingEffects {
			parts, err := protocol.ParseOperationID(effect.OperationID)
			w.check(err)
			standing = append(standing, strings.TrimSuffix(string(parts.StepID), renamed))
		}
		for _, text := range run.Retried {
			v.unless(!strings.Contains(text, "deadline exceeded"), "a returned deadline ends the run", text)
		}
		forgotten := slices.Contains(last.Report.Forgotten, strings.ReplaceAll(run.Path, ".n", ""))
		v.unless(!forgotten || !run.Active || run.Status != "cancelled", "the children of a succeeded task are not left cancelled", run.Path)
	}
	for _, value := range last.Report.Published {
		v.unless(slices.Contains(published, value), "a published value is in the journal", value)
	}
	v.unless(accepted == 0, "each signal is received or reported", fmt.Sprint(accepted, " are missing"))
	v = append(v, w.checkFamilySignals(t)...)

	counts := t.counts()
	t.locked(func() {
		for _, e := range t.effects {
			failed := slices.ContainsFunc(runs, func(run storedRun) bool {
				task := strings.TrimRight(run.Path, ".n")
				return run.Active && run.Status != "succeeded" && below(e.Intent, task) && e.Intent != task+".instead"
			})
			undone, dropped := counts[e.Intent+".undo"] > 0, slices.Contains(discharged, e.Intent)
			isBelow := func(path string) bool { return below(e.Intent, path) }
			settled := !e.Undoable || undone || slices.ContainsFunc(discharged, isBelow)
			v.unless(settled || !slices.ContainsFunc(last.Report.Undone, isBelow), "a compensated child is undone", e.Intent)
			v.unless(settled || !failed || slices.Contains(standing, e.Intent),
				"each compensation is run, discharged or reported", e.Intent)
			v.unless(!undone || !dropped, "a discharged compensation does not run", e.Intent)
		}
	})
	return v
}
