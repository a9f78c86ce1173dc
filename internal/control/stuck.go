package control

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/internal/control/causes"
	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// StuckRuns groups the live runs that are not moving by their cause.
func (s *Service) StuckRuns(ctx context.Context, q store.StuckQuery) (store.StuckRuns, error) {
	out := store.StuckRuns{Groups: []store.StuckGroup{}}
	if q.Cause != "" && !slices.Contains(causes.Kinds(), q.Cause) {
		return out, invalidField("cause", fmt.Sprintf("must be one of %v", causes.Kinds()))
	}
	if q.Limit < 0 || q.Limit > 1000 {
		return out, invalidField("limit", "must be between 1 and 1000")
	}
	ctx, tenants, err := admitFiltered(ctx)
	if err != nil {
		return out, err
	}
	if q.Tenants == nil {
		q.Tenants = tenants.List()
	}
	q.Tenants = slices.DeleteFunc(slices.Clone(q.Tenants), func(t string) bool { return !tenants.Allows(t) })
	facts, err := dbquery.LiveRunFacts(ctx, s.store.Pool(), q.Tenants, q.Workflow, q.Queue)
	if err != nil {
		return out, err
	}
	d, err := s.diagnose(ctx, facts)
	if err != nil {
		return out, err
	}
	factsOf := map[protocol.RunID]dbquery.RunFacts{}
	byRun, byKind := map[protocol.RunID]*store.Cause{}, map[store.CauseKind][]protocol.RunID{}
	for _, f := range facts {
		out.Partial = f.Partial
		if c := d.CauseOf(f); f.Requested && c != nil && (q.Cause == "" || c.Kind == q.Cause) {
			factsOf[f.RunID] = f
			byRun[f.RunID], byKind[c.Kind] = c, append(byKind[c.Kind], f.RunID)
		}
	}
	longestFirst := func(a, b protocol.RunID) int {
		return cmp.Or(byRun[a].Since.Compare(byRun[b].Since), slices.Compare(a[:], b[:]))
	}
	var shown []protocol.RunID
	for _, ids := range byKind {
		slices.SortFunc(ids, longestFirst)
		shown = append(shown, ids[:min(len(ids), cmp.Or(q.Limit, 50))]...)
	}
	if len(shown) == 0 {
		return out, nil
	}
	runs, err := s.store.GetRuns(ctx, shown)
	if err == nil {
		err = s.maskMismatches(ctx, runs)
	}
	if err != nil {
		return out, err
	}
	for i, r := range runs {
		runs[i].Cause, runs[i].Why = byRun[r.RunID], d.Activity(factsOf[r.RunID], r.Why)
	}
	err = s.quoteResponses(ctx, runs)
	slices.SortFunc(runs, func(a, b store.RunView) int { return longestFirst(a.RunID, b.RunID) })
	for _, kind := range causes.Kinds() {
		group := store.StuckGroup{Cause: kind, Count: len(byKind[kind])}
		for _, r := range runs {
			if r.Cause.Kind == kind {
				group.Runs = append(group.Runs, r)
			}
		}
		if len(group.Runs) > 0 {
			out.Groups = append(out.Groups, group)
		}
	}
	return out, err
}

// HastenRuns ends the wait of the runs that newly deployed code may help, so that workers can take them now. These are
// blocked runs, runs whose worker lacked something such as a tool, and runs that wait to retry after a failed attempt.
func (s *Service) HastenRuns(ctx context.Context, by store.Actor) error {
	_, err := dbquery.HastenRuns(ctx, s.store.Pool(), by.Name, by.Reason)
	return err
}

// CountInbox counts all that needs an operator: operations that are not snoozed, blocked runs and
// questions.
func (s *Service) CountInbox(ctx context.Context) (int, error) {
	items, err := s.inboxItems(ctx, false)
	if err != nil {
		return 0, err
	}
	blocked, err := s.ListBlockedRuns(ctx)
	if err != nil {
		return 0, err
	}
	questions, err := s.CountQuestions(ctx)
	return len(items) + len(blocked) + questions, err
}

// explainRuns sets the cause of each stuck run and the error of each failed run, and masks their mismatches.
func (s *Service) explainRuns(ctx context.Context, runs []store.RunView) error {
	if err := s.maskMismatches(ctx, runs); err != nil {
		return err
	}
	var ids []protocol.RunID
	byID := map[protocol.RunID]*store.RunView{}
	for i, r := range runs {
		if !r.Status.Terminal() || r.Status == protocol.RunFailed {
			ids, byID[r.RunID] = append(ids, r.RunID), &runs[i]
		}
	}
	for batch := range slices.Chunk(ids, 1000) {
		facts, err := dbquery.NamedRunFacts(ctx, s.store.Pool(), batch)
		if err != nil {
			return err
		}
		d, err := s.diagnose(ctx, facts)
		if err != nil {
			return err
		}
		for _, f := range facts {
			// The run may have changed its status since it was read.
			if r := byID[f.RunID]; f.Requested && r.Status == f.Status {
				r.Cause, r.Error = d.CauseOf(f), causes.OneLine(causes.ErrorText(f.Failure))
				if r.Failure != nil || r.LastError != nil {
					r.Traceback = cmp.Or(causes.Traceback(f.Failure), causes.Traceback(f.AttemptError))
				}
				// r and f come from separate reads. Use f's detail only if both have the same mismatch.
				if r.Blocked != nil && f.Blocked != nil && *r.Blocked == *f.Blocked {
					r.BlockedDetail = f.BlockedDetail
				}
				r.Why = d.Activity(f, r.Why)
				r.RunningStep = (*store.RunningStep)(f.RunningStep)
			}
		}
	}
	return s.quoteResponses(ctx, runs)
}

// diagnose masks facts in place, and returns their diagnosis.
func (s *Service) diagnose(ctx context.Context, facts []dbquery.RunFacts) (d causes.Diagnosis, err error) {
	if err := s.maskFacts(ctx, facts); err != nil {
		return d, err
	}
	return s.newDiagnosis(ctx, facts)
}

// newDiagnosis reads the live workers if a run waits for one.
func (s *Service) newDiagnosis(ctx context.Context, facts []dbquery.RunFacts) (d causes.Diagnosis, err error) {
	var workers store.LiveWorkers
	if slices.ContainsFunc(facts, func(f dbquery.RunFacts) bool { return !f.DueAt.IsZero() }) {
		workers, err = s.store.LiveWorkers(ctx)
	}
	return causes.NewDiagnosis(facts, workers, callerOf(ctx).hideShared), err
}

// maskFacts applies the rules of maskRuns to errors and questions, and hides the reasons of pauses.
func (s *Service) maskFacts(ctx context.Context, facts []dbquery.RunFacts) error {
	var tasks []protocol.TaskID
	for _, f := range facts {
		if len(f.Failure)+len(f.AttemptError)+len(f.StepError)+len(f.ModelError)+len(f.Operations) > 0 || f.Question != nil || f.Blocked != nil || f.BlockedDetail != nil {
			tasks = append(tasks, f.TaskID)
		}
	}
	private, err := s.hiddenTasks(ctx, tasks)
	if err != nil {
		return err
	}
	slices.Sort(private)
	var privateRuns []protocol.RunID
	for i := range facts {
		f := &facts[i]
		_, hides := slices.BinarySearch(private, f.TaskID)
		if hides && len(f.Operations) > 0 {
			privateRuns = append(privateRuns, f.RunID)
		}
		for _, doc := range []*json.RawMessage{&f.Failure, &f.AttemptError, &f.StepError, &f.ModelError} {
			*doc = maskDocument(*doc, hides)
		}
		if hides {
			maskMismatch(f.Blocked, f.BlockedDetail)
		}
		if d := f.BlockedDetail; d != nil {
			d.Error = maskText(d.Error, hides)
			d.Traceback = maskText(d.Traceback, hides)
		}
		if f.Question != nil {
			maskQuestion(f.Question, f.TaskID, f.Workflow, hides)
		}
	}
	for _, f := range facts {
		if callerOf(ctx).hideShared {
			hidePauseReasons(f)
		}
		for i := range f.Operations {
			o := &f.Operations[i]
			// When a dispatcher pauses a tool, the pause's reason is the error of a call, which may belong to any run.
			// That error may quote hidden values that are not known here, so drop the reason instead of redacting it.
			if !o.Pause.ByOperator && (s.sharesPauseWithPrivateTool(o.Tool) || slices.Contains(privateRuns, f.RunID)) {
				o.Pause.Reason = ""
			}
		}
	}
	return nil
}

// sharesPauseWithPrivateTool reports whether a call of a tool with hidden fields can pause this tool.
func (s *Service) sharesPauseWithPrivateTool(tool string) bool {
	pattern := protocol.ToolPattern(tool)
	return slices.ContainsFunc(s.privateTools, func(private string) bool {
		return s.options.LacksTools || private == tool || pattern != "" && (private == pattern || protocol.ToolPattern(private) == pattern)
	})
}

// hidePauseReasons changes the pauses that f points to. Their text may be about another tenant.
func hidePauseReasons(f dbquery.RunFacts) {
	if p := f.QueuePause; p != nil {
		p.Actor, p.Reason = "an operator", maskText(p.Reason, true)
	}
	for i := range f.Operations {
		pause := &f.Operations[i].Pause
		pause.Reason = ""
		if pause.ByOperator {
			pause.Reason = "an operator"
		}
	}
}
