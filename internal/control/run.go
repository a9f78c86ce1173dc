package control

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// GetRun returns a run with its input and result.
func (s *Service) GetRun(ctx context.Context, id protocol.RunID) (store.RunView, error) {
	ctx, err := s.admitRun(ctx, id)
	if err != nil {
		return store.RunView{}, err
	}
	run, err := s.store.GetRun(ctx, id)
	if err != nil {
		return store.RunView{}, err
	}
	masked, err := s.maskRuns(ctx, []store.RunView{run})
	if err != nil {
		return store.RunView{}, err
	}
	if run.ResumedFrom != nil && !run.Status.Terminal() {
		amended, err := dbquery.HasAmendedFamily(ctx, s.store, id)
		if err != nil {
			return store.RunView{}, err
		}
		masked[0].FamilyAmended = &amended
	}
	if !run.Status.Terminal() {
		err = s.setUnread(ctx, unreadTargets{run.TaskID: {&masked[0].UnreadMessages}})
	}
	return masked[0], err
}

// ListRuns returns up to p.Limit runs, newest first.
func (s *Service) ListRuns(ctx context.Context, f store.RunFilter, p store.Page) ([]store.RunView, error) {
	if err := checkLabels(f.Labels); err != nil {
		return nil, err
	}
	runs, err := s.store.ListRuns(ctx, f, p)
	if err != nil {
		return nil, err
	}
	return s.maskRuns(ctx, runs)
}

// TaskRuns returns all runs of a task, newest first.
func (s *Service) TaskRuns(ctx context.Context, id protocol.TaskID) ([]store.RunView, error) {
	ctx, err := s.admitTask(ctx, id)
	if err != nil {
		return nil, ignoreAbsent(err)
	}
	return s.ListRuns(ctx, store.RunFilter{TaskID: id}, store.Page{Limit: All})
}

// BrowseRuns returns a page of runs at a bounded cost. The runs carry no documents.
func (s *Service) BrowseRuns(ctx context.Context, q store.RunQuery) (store.RunPage, error) {
	if err := checkLabels(q.Labels); err != nil {
		return store.RunPage{}, err
	}
	q.Limit = min(q.Limit, maxBrowsed)
	if IsLimited(ctx) {
		page, err := s.scopedRuns(ctx, RunQuery{RunQuery: q})
		return store.RunPage{Runs: page.Items, Next: page.Next, Partial: page.Partial}, err
	}
	page, err := s.store.BrowseRuns(ctx, q)
	if err != nil {
		return page, err
	}
	return page, s.explainRuns(ctx, page.Runs)
}

// RunQuery selects a page of runs.
type RunQuery struct {
	store.RunQuery

	TaskID protocol.TaskID
	Before time.Time
	// Roots keeps only the latest run of each task, and leaves out children, undos and succeeded tasks that a schedule
	// created. If it is set, the only other filters that apply are Status, Tenant and Since.
	Roots bool
}

// Filter returns the filters of q, without its position.
func (q RunQuery) Filter() store.RunFilter {
	return store.RunFilter{
		Status: protocol.RunStatus(q.Status), TaskID: q.TaskID, Workflow: q.Workflow, Labels: q.Labels, Queue: q.Queue, Tenant: q.Tenant, Since: q.Since,
	}
}

// Runs returns a page of runs, newest first. Archived runs are listed only by task.
func (s *Service) Runs(ctx context.Context, q RunQuery) (Page[store.RunView], error) {
	if IsLimited(ctx) {
		return s.scopedRuns(ctx, q)
	}
	if q.Roots {
		return s.rootRuns(ctx, q.RunQuery)
	}
	if q.TaskID == "" && q.Before.IsZero() {
		page, err := s.BrowseRuns(ctx, q.RunQuery)
		return Page[store.RunView]{page.Runs, page.Next, page.Partial}, err
	}
	return s.ScanRuns(ctx, q.Filter(), store.Page{Limit: q.Limit, Before: q.Before, After: q.After})
}

// ScanRuns is ListRuns at a bounded cost. It is not limited to the caller's tenants.
func (s *Service) ScanRuns(ctx context.Context, f store.RunFilter, p store.Page) (Page[store.RunView], error) {
	if err := checkLabels(f.Labels); err != nil {
		return Page[store.RunView]{}, err
	}
	page, err := scanPage(p, RunCursor,
		func(p store.Page) ([]store.RunView, store.Cursor, error) { return s.store.ScanRuns(ctx, f, p) })
	if err == nil {
		page.Items, err = s.maskRuns(ctx, page.Items)
	}
	return page, err
}

// RunJournal returns journal entries without their payloads, which may hold hidden fields.
func (s *Service) RunJournal(ctx context.Context, id protocol.RunID, after protocol.Revision, limit int) ([]store.JournalEntry, error) {
	ctx, err := s.admitRun(ctx, id)
	if err != nil {
		return nil, ignoreAbsent(err)
	}
	entries, err := s.store.RunJournal(ctx, id, after, limit)
	for i := range entries {
		entries[i].Payload = nil
	}
	return entries, err
}

// LeaseTerms returns the ownership history of a run, oldest first.
func (s *Service) LeaseTerms(ctx context.Context, id protocol.RunID) ([]store.LeaseTerm, error) {
	ctx, err := s.admitRun(ctx, id)
	if err != nil {
		return nil, ignoreAbsent(err)
	}
	return s.store.LeaseTerms(ctx, id)
}

// RunOperations returns all operations of a run, newest first.
func (s *Service) RunOperations(ctx context.Context, id protocol.RunID) ([]store.OperationView, error) {
	return s.ListOperations(ctx, store.OperationFilter{RunID: id}, store.Page{Limit: All})
}

// MaxRunEvents is the number of a run's events that the API and `run watch` read.
const MaxRunEvents = 10_000

// RunEvents returns the first limit events of a run's operations, oldest first.
func (s *Service) RunEvents(ctx context.Context, id protocol.RunID, limit int) ([]store.RunEvent, error) {
	ctx, err := s.admitRun(ctx, id)
	if err != nil {
		return nil, err
	}
	events, err := s.store.RunEvents(ctx, id, limit)
	if err != nil {
		return nil, err
	}
	operations, err := s.RunOperations(ctx, id)
	if err != nil {
		return nil, err
	}
	family, err := s.familyMask(ctx, id)
	if err != nil {
		return nil, err
	}
	return maskRunEvents(operations, events, family), nil
}

// ContinueRun lets a blocked run continue past the mismatch that the operator saw.
func (s *Service) ContinueRun(ctx context.Context, id protocol.RunID, seen protocol.Mismatch, by store.Actor) error {
	return s.continueRun(ctx, id, seen, false, by)
}

// ContinueRunWithRepeat is ContinueRun for a run that would repeat an effect.
func (s *Service) ContinueRunWithRepeat(ctx context.Context, id protocol.RunID, seen protocol.Mismatch, by store.Actor) error {
	return s.continueRun(ctx, id, seen, true, by)
}

func (s *Service) continueRun(ctx context.Context, id protocol.RunID, seen protocol.Mismatch, repeat bool, by store.Actor) error {
	ctx, err := s.admitRun(ctx, id)
	if err != nil {
		return err
	}
	if err := CheckReason(by); err != nil {
		return err
	}
	if seen, err = s.storedMismatch(ctx, id, seen); err != nil {
		return err
	}
	proceed := s.store.ContinueRun
	if repeat {
		proceed = s.store.ContinueRunWithRepeat
	}
	return s.logInput(ctx, proceed(ctx, id, seen, by), "continue", by, runAttr(id))
}
