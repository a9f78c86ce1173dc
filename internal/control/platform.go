package control

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"github.com/leasehold/leasehold/pkg/store"
)

// PauseQueue stops workers from taking runs of a queue, and returns when the pause began.
func (s *Service) PauseQueue(ctx context.Context, queue string, by store.Actor) (time.Time, error) {
	if err := cmp.Or(CheckReason(by), require(queue != "", "queue", "must be given")); err != nil {
		return time.Time{}, err
	}
	since, err := s.store.PauseQueue(ctx, queue, by)
	return since, s.logInput(ctx, err, "pause", by, slog.String("queue", queue))
}

// ResumeQueue ends the pause of a queue.
func (s *Service) ResumeQueue(ctx context.Context, queue string, by store.Actor) error {
	if err := CheckReason(by); err != nil {
		return err
	}
	return s.logInput(ctx, s.store.ResumeQueue(ctx, queue, by), "resume", by, slog.String("queue", queue))
}

// SetGate changes the state of the gate. It refuses to open the gate after an unacknowledged failover.
func (s *Service) SetGate(ctx context.Context, state string, by store.Actor) error {
	known := state == "open" || state == "no_dispatch" || state == "closed"
	if err := require(known, "state", "must be open, no_dispatch or closed"); err != nil {
		return err
	}
	if state == "open" {
		now, err := s.Contract(ctx)
		if err != nil {
			return err
		}
		if now.Difference != "" {
			return invalidField("state", "the database server has changed ("+now.Difference+"): run `leasehold failover acknowledge`")
		}
	}
	return s.store.SetGate(ctx, state, by)
}

// BrowseAudit returns a page of the audit log. Each entry's detail holds only members that are safe to show.
func (s *Service) BrowseAudit(ctx context.Context, q store.AuditQuery) (store.AuditPage, error) {
	q.Limit = min(q.Limit, maxBrowsed)
	if IsLimited(ctx) {
		return s.scopedAudit(ctx, q)
	}
	page, err := s.store.BrowseAudit(ctx, q)
	for i, e := range page.Entries {
		page.Entries[i].Detail = maskDetail(e.Detail)
	}
	return page, err
}
