package store

import (
	"context"
	"encoding/json"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// ArchivedTask identifies a task in the archive.
type ArchivedTask struct {
	TaskID     protocol.TaskID `json:"task_id"`
	ArchivedAt time.Time       `json:"archived_at"`
	Digest     string          `json:"digest"` // the row count and a hash of the rows
}

// -- name: ArchivedTasks
const archivedTasksSQL = `SELECT a.task_id, a.archived_at, a.digest FROM leasehold.archived_tasks a
  WHERE (a.archived_at, a.task_id) > ($1, $2) AND a.archived_at < now() - $3 * interval '1 millisecond'
  ORDER BY a.archived_at, a.task_id LIMIT $4`

// ArchivedTasks lists up to limit archived tasks that follow after, in order of archiving. The zero
// ArchivedTask starts the list. It omits tasks archived less than settled ago, because an earlier
// archiving transaction may still commit.
func (s *Store) ArchivedTasks(ctx context.Context, after ArchivedTask, settled time.Duration, limit int) ([]ArchivedTask, error) {
	return query(ctx, s, retried("list archived tasks", archivedTasksSQL, after.ArchivedAt, string(after.TaskID), settled.Milliseconds(), limit),
		pgx.RowToStructByPos[ArchivedTask])
}

// -- name: FindArchivedTasks
const findArchivedTasksSQL = `SELECT a.task_id, a.archived_at, a.digest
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

// -- name: ArchivedRows
const archivedRowsSQL = `SELECT kind, sha256, content FROM leasehold.archive_rows($1)`

// ArchivedRows reads all rows of an archived task.
func (s *Store) ArchivedRows(ctx context.Context, id protocol.TaskID) ([]ArchivedRow, error) {
	return query(ctx, s, retried("read an archived task", archivedRowsSQL, string(id)), pgx.RowToStructByPos[ArchivedRow])
}
