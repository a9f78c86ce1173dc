package control

import (
	"context"
	"slices"

	"github.com/leasehold/leasehold/internal/control/causes"
	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// BrowseInbox lists the operations that need an operator, oldest first.
func (s *Service) BrowseInbox(ctx context.Context, snoozed bool) ([]store.InboxItem, error) {
	items, err := s.inboxItems(ctx, snoozed)
	if err != nil {
		return nil, err
	}
	operations := make([]*store.OperationView, len(items))
	for i := range items {
		operations[i] = &items[i].OperationView
	}
	return items, s.explainEach(unlimited(ctx), operations)
}

// inboxItems is BrowseInbox without the responses and unread messages, and with unmasked digests.
func (s *Service) inboxItems(ctx context.Context, snoozed bool) ([]store.InboxItem, error) {
	ctx, tenants, err := admitFiltered(ctx)
	if err != nil {
		return nil, err
	}
	items, err := s.store.BrowseInbox(dbconn.WithTenants(ctx, tenants.List()), snoozed)
	return slices.DeleteFunc(items, func(i store.InboxItem) bool { return !tenants.Allows(tenantOf(i.OperationID)) }), err
}

// AskedBy names who has submitted or retried each of the tasks, as the cause of an approval does.
func (s *Service) AskedBy(ctx context.Context, tasks []protocol.TaskID) (map[protocol.TaskID]string, error) {
	ctx, tenants, err := admitFiltered(ctx)
	if err != nil || len(tasks) == 0 {
		return nil, err
	}
	creators, err := dbquery.ReadCreators(ctx, s.store.Pool(), tasks)
	names := map[protocol.TaskID]string{}
	for _, c := range creators {
		if tenants.Allows(c.Tenant) {
			names[c.TaskID] = causes.AskedBy(c.Names)
		}
	}
	return names, err
}

// ListBlockedRuns lists blocked runs, the longest blocked first.
func (s *Service) ListBlockedRuns(ctx context.Context) ([]store.BlockedRun, error) {
	ctx, tenants, err := admitFiltered(ctx)
	if err != nil {
		return nil, err
	}
	runs, err := s.store.ListBlockedRuns(dbconn.WithTenants(ctx, tenants.List()))
	if err != nil {
		return nil, err
	}
	tasks := make([]protocol.TaskID, len(runs))
	for i, r := range runs {
		tasks[i] = r.TaskID
	}
	private, err := s.hiddenTasks(ctx, tasks)
	if err != nil {
		return nil, err
	}
	for i, r := range runs {
		if slices.Contains(private, r.TaskID) {
			maskMismatch(&runs[i].Blocked, r.BlockedDetail)
		}
	}
	return runs, nil
}

// CountQuestions counts the open questions, up to about store.MaxCounted.
func (s *Service) CountQuestions(ctx context.Context) (int, error) {
	ctx, tenants, err := admitFiltered(ctx)
	if err != nil {
		return 0, err
	}
	return dbquery.CountQuestions(ctx, s.store.Pool(), tenants.List())
}

const onCancelAdvice = "To avoid such a review in future, set on_cancel: complete in the tool's capabilities. " +
	"The call may then be made for the first time after the cancel, and is then undone if it has an undo. " +
	"So do not set it for a call that would do harm then, such as a delete."

// ReviewAdvice has an entry for each of the operations whose review a setting of the tool would have avoided.
func (s *Service) ReviewAdvice(ctx context.Context, ids ...protocol.OperationID) (map[protocol.OperationID]string, error) {
	ctx, ids, err := admitOperations(ctx, ids)
	if err != nil || len(ids) == 0 {
		return nil, err
	}
	abandoned, err := dbquery.AbandonedCalls(ctx, s.store.Pool(), ids)
	advice := make(map[protocol.OperationID]string, len(abandoned))
	for _, id := range abandoned {
		advice[id] = onCancelAdvice
	}
	if err != nil {
		return nil, err
	}
	resumable, err := dbquery.ResumableInReview(ctx, s.store.Pool(), ids)
	for _, r := range resumable {
		if text := causes.ResumableAdvice(&r.State); text != "" {
			advice[r.OperationID] = text
		}
	}
	return advice, err
}

// InboxTasks lists, each once, the tasks with an operation, a blocked run or one of the newest questions in the inbox.
func (s *Service) InboxTasks(ctx context.Context) ([]protocol.TaskID, error) {
	items, err := s.inboxItems(ctx, false)
	if err != nil {
		return nil, err
	}
	blocked, err := s.ListBlockedRuns(ctx)
	if err != nil {
		return nil, err
	}
	questions, err := s.Questions(ctx, store.Page{Limit: maxBrowsed})
	var tasks []protocol.TaskID
	for _, item := range items {
		tasks = append(tasks, item.TaskID)
	}
	for _, run := range blocked {
		tasks = append(tasks, run.TaskID)
	}
	for _, question := range questions.Items {
		tasks = append(tasks, question.TaskID)
	}
	slices.Sort(tasks)
	return slices.Compact(tasks), err
}
