package control

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// bulkBatchTime ends a batch early, well within the timeout of an HTTP request.
const bulkBatchTime = 3 * time.Second

// bulkStatuses are the run statuses that each action accepts. The first is the default.
var bulkStatuses = map[store.BulkAction][]string{
	store.BulkCancel:   {"live", "pending", "running"},
	store.BulkRetry:    {"failed", "cancelled"},
	store.BulkContinue: {"running"},
}

// BulkStatuses returns the run statuses that an action accepts. The first is the default.
func BulkStatuses(action store.BulkAction) []string { return slices.Clone(bulkStatuses[action]) }

// CheckBulk validates a bulk request.
func CheckBulk(r store.BulkRequest) error {
	statuses, f := bulkStatuses[r.Action], r.Filter
	f.Labels = strings.TrimSpace(f.Labels)
	err := cmp.Or(
		require(statuses != nil, "action", "must be cancel, retry or continue"),
		require(f != store.RunQuery{After: f.After, Limit: f.Limit, NoChildren: f.NoChildren}, "status", "or another filter must be given"),
		require(f.Status == "" || slices.Contains(statuses, f.Status), "status", "must be one of "+strings.Join(statuses, ", ")),
		require(f.Since >= 0, "since", "must be above zero"),
	)
	if err != nil || r.DryRun {
		return err
	}
	return CheckReason(r.Actor)
}

// ApplyBulk cancels, retries or continues one batch of runs. Each run has its own transaction and audit entry. Batches
// go from the newest run to the oldest, so a later batch never includes a run that an earlier batch created by a retry.
func (s *Service) ApplyBulk(ctx context.Context, r store.BulkRequest) (store.BulkBatch, error) {
	if err := CheckBulk(r); err != nil {
		return store.BulkBatch{}, err
	}
	page, err := s.bulkTargets(ctx, r)
	if err != nil {
		return store.BulkBatch{}, err
	}
	// Read the page first, and only then look for tasks that have continued as new. In this order, a task
	// that continues between the two reads is found by one of them.
	continued, err := s.cancelContinued(ctx, r)
	if slices.ContainsFunc(continued, func(item store.BulkItem) bool { return item.Error == "" }) {
		return store.BulkBatch{Items: continued, Next: r.Filter.After}, nil // err is dropped; if it persists, the next batch returns it
	}
	if err != nil {
		return store.BulkBatch{}, err
	}
	var undos map[protocol.RunID]int
	if r.Action == store.BulkCancel && !r.KeepEffects {
		if undos, err = s.countUndos(ctx, page.Runs); err != nil {
			return store.BulkBatch{}, err
		}
	}
	batch, began := store.BulkBatch{Items: continued, Next: page.Next}, time.Now()
	for i, run := range page.Runs {
		item, err := s.applyTo(ctx, r, run)
		if err != nil && i == 0 {
			return store.BulkBatch{}, err
		}
		if err != nil {
			// Report the finished runs. If the error persists, the next batch returns it.
			batch.Next = RunCursor(page.Runs[i-1])
			break
		}
		item.Undos = undos[run.RunID]
		batch.Items = append(batch.Items, item)
		if i < len(page.Runs)-1 && time.Since(began) > bulkBatchTime {
			batch.Next = RunCursor(run)
			break
		}
	}
	return batch, nil
}

// cancelContinued cancels a batch of the tasks that paging would miss. A task that continues as new
// during a bulk cancellation gets a run that is newer than the cursor, so no later page has it.
func (s *Service) cancelContinued(ctx context.Context, r store.BulkRequest) (items []store.BulkItem, err error) {
	if r.Action != store.BulkCancel || r.DryRun || r.Filter.After.IsZero() {
		return nil, nil
	}
	runs, err := s.continuedPast(ctx, r)
	began := time.Now()
	for _, run := range runs {
		item, err := s.applyTo(ctx, r, run)
		if err != nil {
			return items, err
		}
		items = append(items, item)
		if item.Error == "" && time.Since(began) > bulkBatchTime {
			break
		}
	}
	return items, err
}

// continuedPast returns up to a page of matching runs that are newer than the cursor, and that descend through
// continue-as-new from a run that is not.
func (s *Service) continuedPast(ctx context.Context, r store.BulkRequest) ([]store.RunView, error) {
	cursor := r.Filter.After.At
	r.Filter.After = store.Cursor{}
	for {
		page, err := s.bulkTargets(ctx, r)
		if err != nil {
			return nil, err
		}
		var tasks []protocol.TaskID
		for _, run := range page.Runs {
			if run.CreatedAt.After(cursor) {
				tasks = append(tasks, run.TaskID)
			}
		}
		created, err := dbquery.ReadScopes(unlimited(ctx), s.store.Pool(), tasks, nil) // BrowseRuns has applied the scope
		runs := slices.DeleteFunc(page.Runs, func(run store.RunView) bool {
			return !slices.ContainsFunc(created, func(t dbquery.ScopeView) bool { return t.TaskID == run.TaskID && !t.CreatedAt.After(cursor) })
		})
		if err == nil {
			runs, err = s.keepContinued(unlimited(ctx), runs, cursor)
		}
		if err != nil || len(runs) > 0 || page.Next.IsZero() || !page.Next.At.After(cursor) {
			return runs, err
		}
		r.Filter.After = page.Next
	}
}

// keepContinued keeps the runs that lead back, through continue-as-new, to a run from before the
// cursor. The others come from a later task retry, which the operator's preview did not show.
func (s *Service) keepContinued(ctx context.Context, runs []store.RunView, cursor time.Time) (kept []store.RunView, _ error) {
	// maxLinks bounds the reads for a task. A task with a longer chain is kept, so that one that continues
	// in a fast loop is still cancelled.
	const maxLinks = 20
	for _, run := range runs {
		link := &run.RunID
		for i := 0; i < maxLinks && link != nil; i++ {
			earlier, err := s.store.GetRun(ctx, *link)
			if err != nil {
				return nil, err
			}
			if !earlier.CreatedAt.After(cursor) {
				break
			}
			link = earlier.ContinuedFrom
		}
		if link != nil {
			kept = append(kept, run)
		}
	}
	return kept, nil
}

func (s *Service) bulkTargets(ctx context.Context, r store.BulkRequest) (store.RunPage, error) {
	f := r.Filter
	f.Status, f.Limit = cmp.Or(f.Status, bulkStatuses[r.Action][0]), cmp.Or(f.Limit, maxBrowsed)
	browse := s.BrowseRuns
	if callerOf(ctx).submitter && r.Action == store.BulkCancel && !r.KeepEffects {
		browse = s.ownRunsToCancel
	}
	page, err := browse(ctx, f)
	if err != nil {
		return page, err
	}
	if r.Action == store.BulkContinue {
		page.Runs = slices.DeleteFunc(page.Runs, func(run store.RunView) bool { return run.Blocked == nil })
		return page, nil
	}
	if r.Action == store.BulkCancel {
		// Repeating a cancellation must not stop the compensations that the first one started. Only a child's topmost live ancestor
		// can keep its effects.
		page.Runs = slices.DeleteFunc(page.Runs, func(run store.RunView) bool {
			return f.Workflow == "" && (strings.HasPrefix(string(run.TaskID), "compensate/") || r.KeepEffects && run.TaskID.IsChild())
		})
		page.Runs, err = s.leaveToAncestors(unlimited(ctx), f, page.Runs) // browse has applied the scope
		return page, err
	}
	// A parent may have handled its child's failure. If it has not, retrying it resumes the child.
	page.Runs = slices.DeleteFunc(page.Runs, func(run store.RunView) bool { return f.Workflow == "" && run.TaskID.IsChild() })
	tasks := make([]protocol.TaskID, len(page.Runs))
	for i, run := range page.Runs {
		tasks[i] = run.TaskID
	}
	// A failed run stays failed after a later run of its task has succeeded.
	active, err := dbquery.ActiveRuns(unlimited(ctx), s.store.Pool(), tasks) // BrowseRuns has applied the scope
	page.Runs = slices.DeleteFunc(page.Runs, func(run store.RunView) bool { return !slices.Contains(active, run.RunID) })
	return page, err
}

// applyTo returns an error only if it is not specific to the run.
func (s *Service) applyTo(ctx context.Context, r store.BulkRequest, run store.RunView) (item store.BulkItem, err error) {
	item = store.BulkItem{RunID: run.RunID, TaskID: run.TaskID, Workflow: run.Workflow, CreatedAt: run.CreatedAt}
	if r.Action == store.BulkContinue {
		item.Blocked = run.Blocked
		item.BlockedDetail = run.BlockedDetail
	}
	switch {
	case r.DryRun:
		item.Outcome = "matched"
	case r.Action == store.BulkContinue:
		err = s.continueRun(ctx, run.RunID, *run.Blocked, r.RepeatEffects, r.Actor)
		item.Outcome = "continued"
	case r.Action == store.BulkCancel:
		cancel := s.CancelTask
		if r.KeepEffects {
			cancel = s.CancelKeepingEffects
		}
		var id protocol.RunID
		if id, err = cancel(ctx, run.TaskID, r.Actor); err == nil {
			item.Outcome, item.RunID = "cancelled", id
		}
	default:
		var id protocol.RunID
		if id, err = s.RetryTask(ctx, store.RetryTask{TaskID: run.TaskID, Actor: r.Actor}); err == nil {
			item.Outcome, item.NewRunID = "retried", &id
		}
	}
	for _, refusal := range []error{
		protocol.ErrTerminal, protocol.ErrRunLive, protocol.ErrOpenOperations, protocol.ErrNotAllowed, protocol.ErrBusy, protocol.ErrConflict,
		protocol.ErrSecondPerson,
	} {
		if errors.Is(err, refusal) {
			item.Outcome, item.Error = "skipped", err.Error()
			return item, nil
		}
	}
	return item, err
}

// BulkPreview summarizes a dry run.
type BulkPreview struct {
	Count int
	// Undos is the sum of the matches' undos.
	Undos int
	// Partial reports that counting stopped early.
	Partial bool
	// Sample has the newest matches.
	Sample []store.BulkItem
	// Start is a cursor that excludes the runs created after the preview.
	Start store.Cursor
}

// PreviewBulk makes a dry run of at most maxBatches through apply, which is an ApplyBulk method.
func PreviewBulk(
	ctx context.Context, apply func(context.Context, store.BulkRequest) (store.BulkBatch, error), r store.BulkRequest, maxBatches int,
) (p BulkPreview, err error) {
	const sampleSize = 20
	r.DryRun = true
	for range maxBatches {
		batch, err := apply(ctx, r)
		if err != nil {
			return p, err
		}
		p.Count += len(batch.Items)
		for _, item := range batch.Items {
			p.Undos += item.Undos
		}
		p.Sample = append(p.Sample, batch.Items[:min(len(batch.Items), sampleSize-len(p.Sample))]...)
		p.Start, r.Filter.After = batch.Next, batch.Next
		p.Partial = !batch.Next.IsZero()
		if !p.Partial {
			break
		}
	}
	if p.Count > 0 {
		p.Start = store.Cursor{At: p.Sample[0].CreatedAt.Add(time.Microsecond), ID: protocol.RunID{}.String()}
	}
	return p, nil
}
