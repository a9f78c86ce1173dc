package control

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// maintenance has the actions on the whole database that only the CLI offers, and the queries that they
// need. They cover all tenants, so they refuse a limited caller. The database validates them.
//
// Nothing here is masked, because an export must hold the rows as they are stored.
type maintenance interface {
	ArchiveTasks(ctx context.Context, after protocol.RunID, limit int, r store.Retention, by string) (moved store.Archived, next protocol.RunID, err error)
	ArchiveState(ctx context.Context) (store.ArchiveState, error)
	RunArchivePlace(ctx context.Context, id protocol.RunID, r store.Retention) (store.ArchivePlace, error)
	CheckArchive(ctx context.Context, after protocol.TaskID, limit int) (checked int, last protocol.TaskID, faults []store.ArchiveFault, err error)
	CheckArchivedRuns(ctx context.Context, after protocol.RunID, limit int) (checked int, last protocol.RunID, faults []store.ArchiveFault, err error)
	ArchiveEntries(ctx context.Context, after store.ArchivedTask, settled time.Duration, limit int) ([]store.ArchivedTask, error)
	ArchiveEntryRows(ctx context.Context, e store.ArchivedTask) ([]store.ArchivedRow, error)
	FindExported(ctx context.Context, entries []store.ArchivedTask) ([]store.ExportedEntry, error)
	RecordExport(ctx context.Context, through time.Time, by store.Actor) error
	Purge(ctx context.Context, p store.Purge) (store.Purged, error)
	EraseTask(ctx context.Context, id protocol.TaskID, dryRun bool, by store.Actor) (store.Erased, error)

	FailoverView(ctx context.Context) (store.FailoverView, error)
	OpenSubmissions(ctx context.Context, age time.Duration) ([]string, error)
	CloseGate(ctx context.Context, by store.Actor) (look func(context.Context) (left int64, drained bool, err error), err error)
	Beat(ctx context.Context, proven time.Time, d store.Durability, measure bool) (store.Beat, error)
	SetDurability(ctx context.Context, d store.Durability, by store.Actor) error
	CountLostTicks(ctx context.Context, by store.Actor) error
	AcknowledgeFailover(ctx context.Context, a store.Acknowledgement) (store.Acknowledged, error)
	OpenTools(ctx context.Context) ([]string, error)
	HeldSinceFailover(ctx context.Context, tool string) ([]store.LedgerEntry, error)
	LedgerEntries(ctx context.Context, ids []protocol.OperationID) ([]store.LedgerEntry, error)
	AuditEffect(ctx context.Context, e store.ListedEffect, applyAs *store.Actor) (store.EffectVerdict, error)

	Doctor(ctx context.Context, o store.DoctorOptions) ([]store.Finding, error)
	NextDoctorWindow(ctx context.Context, before protocol.RunID, n int) (store.DoctorWindow, error)

	SetCanary(ctx context.Context, c store.Canary, by store.Actor) (changed bool, err error)
	ListCanaries(ctx context.Context) ([]store.Canary, error)
}

// ReleaseCaughtUp lifts the holds that a failover or restore has put on a tool's calls, or on all calls if tool is
// empty. It keeps the holds of tasks that have not yet redone the work whose commits were lost.
func (s *Service) ReleaseCaughtUp(ctx context.Context, tool string, despiteAudit bool, by store.Actor) (dbquery.Release, error) {
	return s.Recovery.ReleaseCaughtUp(ctx, tool, despiteAudit, by.Name, by.Reason)
}
