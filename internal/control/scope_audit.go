package control

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// scopedAudit is BrowseAudit for a caller who is limited to tenants.
func (s *Service) scopedAudit(ctx context.Context, q store.AuditQuery) (store.AuditPage, error) {
	open, tenants, err := admitFiltered(ctx)
	if err == nil && q.TaskID != "" {
		_, err = s.admitTask(ctx, q.TaskID)
	}
	if err == nil && !q.RunID.IsZero() {
		_, err = s.admitRun(ctx, q.RunID)
	}
	if err == nil && q.OperationID != "" {
		_, err = s.admitOperation(ctx, q.OperationID)
	}
	if err != nil {
		return store.AuditPage{}, ignoreAbsent(err)
	}
	var kept []store.AuditEntry
	limit := cmp.Or(q.Limit, 50)
	q.Limit = maxBrowsed
	for reads := 1; ; reads++ {
		page, err := s.BrowseAudit(open, q)
		if err == nil {
			page.Entries, err = s.keepEntries(open, tenants, page.Entries)
		}
		if err != nil {
			return store.AuditPage{}, err
		}
		kept = append(kept, page.Entries...)
		if len(kept) > limit {
			return store.AuditPage{Entries: kept[:limit], Next: kept[limit-1].ID}, nil
		}
		q.Before = page.Next
		if page.Next == 0 || page.Partial || reads == maxScopedReads {
			return store.AuditPage{Entries: kept, Next: page.Next, Partial: page.Next != 0}, nil
		}
	}
}

// keepEntries keeps the entries about an operation, run, task or schedule of the tenants. It drops entries that are older than
// their task or schedule. Those describe a purged task or deleted schedule whose id or name has been reused.
func (s *Service) keepEntries(ctx context.Context, tenants access.Names, entries []store.AuditEntry) ([]store.AuditEntry, error) {
	var (
		tasks []protocol.TaskID
		runs  []protocol.RunID
	)
	schedules := map[string]store.ScheduleView{"": {}}
	for _, e := range entries {
		tasks = append(tasks, e.TaskID)
		if e.RunID != nil {
			runs = append(runs, *e.RunID)
		}
		name := scheduleOf(e)
		if _, known := schedules[name]; !known {
			v, err := s.store.GetSchedule(ctx, name)
			if err := ignoreAbsent(err); err != nil {
				return nil, err
			}
			schedules[name] = v
		}
	}
	own, err := s.findOwn(ctx, tenants, tasks, runs)
	return slices.DeleteFunc(entries, func(e store.AuditEntry) bool {
		switch {
		case e.OperationID != "":
			return !tenants.Allows(tenantOf(e.OperationID))
		case e.RunID != nil:
			return !own.runs[*e.RunID]
		case e.TaskID != "":
			task, ok := own.tasks[e.TaskID]
			return !ok || e.CreatedAt.Before(task.CreatedAt)
		}
		schedule := schedules[scheduleOf(e)]
		return !tenants.Allows(schedule.Tenant) || e.CreatedAt.Before(schedule.CreatedAt)
	}), err
}

func scheduleOf(e store.AuditEntry) string {
	var detail struct{ Schedule string }
	_ = json.Unmarshal(e.Detail, &detail) // other entries name no schedule
	return detail.Schedule
}
