package store

import (
	"context"
	"encoding/json"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// ArchivedTask identifies an entry of the archive: a task, or one run of a continue-as-new chain that
// was archived before its task.
type ArchivedTask struct {
	TaskID     protocol.TaskID `json:"task_id"`
	ArchivedAt time.Time       `json:"archived_at"`
	Digest     string          `json:"digest"` // the row count and a hash of the rows
	// RunID is zero for a task.
	RunID protocol.RunID `json:"run_id,omitzero"`
}

const noRun = `'00000000-0000-0000-0000-000000000000'::uuid`

const archiveEntriesSQL = `(SELECT a.task_id, a.archived_at, a.digest, ` + noRun + ` FROM leasehold.archived_tasks a
   WHERE a.archived_at >= $1 AND (a.archived_at, a.task_id) > ($1, $2) AND a.archived_at < now() - $4 * interval '1 millisecond'
   ORDER BY a.archived_at, a.task_id LIMIT $5)
  UNION ALL
  (SELECT c.task_id, c.archived_at, c.digest, c.run_id FROM leasehold.archived_chain_runs c
   WHERE c.archived_at >= $1 AND (c.archived_at, c.task_id, c.run_id) > ($1, $2, $3) AND c.archived_at < now() - $4 * interval '1 millisecond'
   ORDER BY c.archived_at, c.task_id, c.run_id LIMIT $5)
  ORDER BY 2, 1, 4 LIMIT $5`

// ArchiveEntries lists up to limit entries in order of archiving. The list begins behind the entry given as after, or
// at the first entry if after is zero. It omits entries whose time in the archive is shorter than the duration settled.
func (s *Store) ArchiveEntries(ctx context.Context, after ArchivedTask, settled time.Duration, limit int) ([]ArchivedTask, error) {
	return query(ctx, s, retried("list the archive", archiveEntriesSQL,
		after.ArchivedAt, string(after.TaskID), uuid.UUID(after.RunID), settled.Milliseconds(), limit), pgx.RowToStructByPos[ArchivedTask])
}

// ExportedEntry is what the database knows about an entry of an export.
type ExportedEntry struct {
	// ArchivedAt and Digest are zero if the archive has no such task or run.
	ArchivedAt time.Time
	Digest     string
	// Purged reports that a purge explains why the archive lacks the entry.
	Purged bool
}

// findExportedSQL returns, for each exported entry, its time and digest in the archive, and whether it was purged.
//
// t.kept is true if the task or run still exists. Such an entry never counts as purged, even if the archive lacks it: the
// database was then restored to a time before the entry was archived. t.kept ignores a task that was created after the
// entry's time. That is a different task, which has reused the id of a purged one.
const findExportedSQL = `SELECT coalesce(f.archived_at, '0001-01-01Z'), coalesce(f.digest, ''),
    f.digest IS NULL AND NOT t.kept AND (e.at <= (SELECT s.purged_through FROM leasehold.retention_state s)) IS TRUE
  FROM unnest($1::text[], $2::uuid[], $3::timestamptz[]) WITH ORDINALITY AS e(task_id, run_id, at, n)
  CROSS JOIN LATERAL (SELECT CASE WHEN e.run_id = ` + noRun + `
    THEN EXISTS (SELECT FROM leasehold.agent_tasks x WHERE x.task_id = e.task_id AND x.purged_at IS NULL AND x.created_at <= e.at)
    ELSE EXISTS (SELECT FROM leasehold.agent_runs x WHERE x.run_id = e.run_id) END OFFSET 0) t(kept)
  LEFT JOIN LATERAL (
    SELECT x.archived_at, x.digest FROM leasehold.archived_tasks x WHERE e.run_id = ` + noRun + ` AND x.task_id = e.task_id AND (t.kept OR x.archived_at = e.at)
    UNION ALL SELECT x.archived_at, x.digest FROM leasehold.archived_chain_runs x WHERE x.run_id = e.run_id OFFSET 0) f ON true
  ORDER BY e.n`

// FindExported looks up the entries of an export, and returns one result for each.
func (s *Store) FindExported(ctx context.Context, entries []ArchivedTask) ([]ExportedEntry, error) {
	return query(ctx, s, retried("find exported tasks", findExportedSQL,
		mapSlice(entries, func(e ArchivedTask) string { return string(e.TaskID) }),
		mapSlice(entries, func(e ArchivedTask) string { return uuid.UUID(e.RunID).String() }),
		mapSlice(entries, func(e ArchivedTask) time.Time { return e.ArchivedAt })).byKey(), pgx.RowToStructByPos[ExportedEntry])
}

const recordExportSQL = `SELECT leasehold.record_export($1, $2, $3)::text`

// RecordExport records that a verified export holds every entry that was archived up to the time through. Retention
// rules with RequireExport may then purge those entries. through replaces the previously recorded time, even if that is
// later.
func (s *Store) RecordExport(ctx context.Context, through time.Time, by Actor) error {
	return s.exec(ctx, retried("record the export", recordExportSQL, through, by.Name, by.Reason).limitedTo(retentionTaskLimit))
}

const findArchivedTasksSQL = `SELECT a.task_id, a.archived_at, a.digest, ` + noRun + `
  FROM unnest($1::text[]) AS k(id) CROSS JOIN LATERAL (
    SELECT x.* FROM leasehold.archived_tasks x WHERE x.task_id = k.id OFFSET 0) a`

// FindArchivedTasks returns the tasks among ids that are archived.
func (s *Store) FindArchivedTasks(ctx context.Context, ids []protocol.TaskID) ([]ArchivedTask, error) {
	return query(ctx, s, retried("find archived tasks", findArchivedTasksSQL, textArray(ids)), pgx.RowToStructByPos[ArchivedTask])
}

// ArchivedRow is one row of an archived task, as it was when the task was archived.
type ArchivedRow struct {
	Kind    string          // run, step, term, message, operation, event or desk
	SHA256  string          // the row's contribution to the task's digest
	Content json.RawMessage // its columns; encrypted fields stay encrypted
}

const archivedRowsSQL = `SELECT kind, sha256, content FROM leasehold.archive_rows($1)`

const chainRunRowsSQL = `SELECT kind, sha256, content FROM leasehold.chain_run_rows($1)`

// ArchiveEntryRows reads the rows that an entry's digest covers.
func (s *Store) ArchiveEntryRows(ctx context.Context, e ArchivedTask) ([]ArchivedRow, error) {
	if e.RunID.IsZero() {
		return s.ArchivedRows(ctx, e.TaskID)
	}
	return query(ctx, s, retried("read an archived run", chainRunRowsSQL, uuid.UUID(e.RunID)), pgx.RowToStructByPos[ArchivedRow])
}

// ArchivedRows reads the rows of an archived task, apart from the runs that were archived before it.
func (s *Store) ArchivedRows(ctx context.Context, id protocol.TaskID) ([]ArchivedRow, error) {
	return query(ctx, s, retried("read an archived task", archivedRowsSQL, string(id)), pgx.RowToStructByPos[ArchivedRow])
}
