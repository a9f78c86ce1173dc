package store

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Retention sets how long tasks are kept after their last run has ended. The first matching rule
// applies. A task that matches no rule is never archived or purged.
type Retention []RetentionRule

// RetentionRule matches tasks by tenant, workflow and queue. An empty field matches any value.
type RetentionRule struct {
	Tenant, Workflow, Queue string
	// After is when a task is archived. Zero means never.
	After time.Duration
	// PurgeAfter is when a task is deleted, archived or not. Zero means never.
	PurgeAfter time.Duration
	// RequireExport delays the purge until [Store.RecordExport] covers the task.
	RequireExport bool
}

// Ends reports whether any task is ever archived.
func (r Retention) Ends() bool {
	return slices.ContainsFunc(r, func(rule RetentionRule) bool { return rule.After > 0 })
}

// Purges reports whether any task is ever purged.
func (r Retention) Purges() bool {
	return slices.ContainsFunc(r, func(rule RetentionRule) bool { return rule.PurgeAfter > 0 })
}

// ruleColumns are the rules as array arguments.
type ruleColumns struct {
	tenants, workflows, queues []string
	archiveMS, purgeMS         []int64
	export                     []bool
}

func (r Retention) columns() ruleColumns {
	return ruleColumns{
		tenants:   mapSlice(r, func(x RetentionRule) string { return x.Tenant }),
		workflows: mapSlice(r, func(x RetentionRule) string { return x.Workflow }),
		queues:    mapSlice(r, func(x RetentionRule) string { return x.Queue }),
		archiveMS: mapSlice(r, func(x RetentionRule) int64 { return max(x.After.Milliseconds(), 0) }),
		purgeMS:   mapSlice(r, func(x RetentionRule) int64 { return max(x.PurgeAfter.Milliseconds(), 0) }),
		export:    mapSlice(r, func(x RetentionRule) bool { return x.RequireExport }),
	}
}

// The server cancels an archiving or purging transaction after these times. A transaction for a single task has the longer
// limit, because it cannot be split into smaller ones.
const (
	retentionBatchLimit = 30 * time.Second
	retentionTaskLimit  = 10 * time.Minute
)

// candidates are the runs that one step of a pass tries. Next is nil at the end of the pass.
type candidates struct {
	Next *uuid.UUID
	Runs []uuid.UUID
}

const retentionCandidatesSQL = `SELECT next, runs FROM leasehold.retention_candidates($1, $2, $3, $4, $5, $6, $7)`

func (s *Store) retentionCandidates(ctx context.Context, purge bool, after uuid.UUID, limit int, c ruleColumns) (candidates, error) {
	ages := c.archiveMS
	if purge {
		ages = c.purgeMS
	}
	return queryRow(ctx, s, s.shrinking(retried("find old runs", retentionCandidatesSQL, purge, after, limit, c.tenants, c.workflows, c.queues, ages)),
		pgx.RowToStructByPos[candidates])
}

const reportRetentionFailureSQL = `SELECT leasehold.report_retention_failure($1, $2, $3)::text`

// isolating calls apply for all runs at once. If that fails with an error that causedByRows accepts, it calls apply for
// each run alone, so that one task cannot stop a pass. It counts the runs that still fail that way, and records them in
// the database. Any other error is returned at once.
func (s *Store) isolating(
	ctx context.Context, action string, runs []uuid.UUID, apply func(runs []uuid.UUID, limit time.Duration) error,
) (failed int, err error) {
	if len(runs) > 1 {
		if err := apply(runs, retentionBatchLimit); !causedByRows(err) {
			return 0, err
		}
	}
	for _, run := range runs {
		err := apply([]uuid.UUID{run}, retentionTaskLimit)
		if causedByRows(err) {
			failed++
			err = s.exec(ctx, retried("report a failed "+action, reportRetentionFailureSQL, run, action, err.Error()))
		}
		if err != nil {
			return failed, err
		}
	}
	return failed, nil
}

// causedByRows reports whether the database rolled a call back for a reason that other rows may not share.
func causedByRows(err error) bool {
	if errors.Is(err, protocol.ErrBusy) {
		return true
	}
	pg, ok := errors.AsType[*pgconn.PgError](err)
	return ok && !isUnknown(err) && pg.Code != insufficientPrivilege
}

const insufficientPrivilege = "42501"
