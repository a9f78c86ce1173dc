package store

import (
	"context"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Archived counts what ArchiveTasks has moved.
type Archived struct {
	Tasks   int   `json:"tasks"`
	Runs    int   `json:"runs"`
	Entries int64 `json:"rows"` // rows of all tables
	// Failed counts the tasks that were skipped after an error. [Store.ArchiveState] shows the newest failure.
	Failed int `json:"failed,omitempty"`
}

// Add adds the counts of b to a.
func (a *Archived) Add(b Archived) {
	a.Tasks, a.Runs, a.Entries, a.Failed = a.Tasks+b.Tasks, a.Runs+b.Runs, a.Entries+b.Entries, a.Failed+b.Failed
}

const archiveRunsSQL = `SELECT tasks, runs, entries, 0 FROM leasehold.archive_runs($1, $2, $3, $4, $5, $6)`

// ArchiveTasks runs one step of a pass over all runs. Among the runs with ids greater than after, it selects up to
// limit (at most 100) whose retention period has ended. It archives their tasks where possible, and may archive those
// tasks' children too. A run that has continued as new can be archived while its task is still live.
//
// To start a pass, give the zero id as after. next is the value of after for the following step, or the zero id when
// the pass is complete. Repeating a step archives nothing twice.
func (s *Store) ArchiveTasks(
	ctx context.Context, after protocol.RunID, limit int, r Retention, by string,
) (moved Archived, next protocol.RunID, err error) {
	c := r.columns()
	found, err := s.retentionCandidates(ctx, false, uuid.UUID(after), limit, c)
	if err != nil {
		return moved, next, err
	}
	failed, err := s.isolating(ctx, "archive", found.Runs, func(runs []uuid.UUID, limit time.Duration) error {
		got, err := queryRow(ctx, s, retried("archive tasks", archiveRunsSQL, uuidArray(runs), c.tenants, c.workflows, c.queues, c.archiveMS, by).limitedTo(limit),
			pgx.RowToStructByPos[Archived])
		moved.Add(got)
		return err
	})
	moved.Failed = failed
	return moved, protocol.RunID(deref(found.Next)), err
}

// ArchiveState describes the size and age of the archive.
type ArchiveState struct {
	Tasks  int64      `json:"tasks"`
	Oldest *time.Time `json:"oldest,omitempty"` // the earliest archiving time
	Newest *time.Time `json:"newest,omitempty"`
	Bytes  int64      `json:"bytes"` // of the archive tables and their indexes
	// LiveBytes is the size of the corresponding live tables and their indexes.
	LiveBytes int64 `json:"live_bytes"`
	// TotalBytes is the size of all tables and indexes. BytesPerDay is its change over the last day, which is extrapolated until
	// a day has been measured. BytesPerDay is nil in the first minute after the schema was installed.
	TotalBytes  int64  `json:"total_bytes"`
	BytesPerDay *int64 `json:"bytes_per_day,omitempty"`
	// ExportedThrough is the time that [Store.RecordExport] has stored.
	ExportedThrough *time.Time `json:"exported_through,omitempty"`
	// Failed counts the tasks that archiving or purging skips after an error. LastFailure describes
	// the newest.
	Failed      int64  `json:"failed"`
	LastFailure string `json:"last_failure,omitempty"`
}

const archiveStateSQL = `SELECT a.archived_tasks,
    (SELECT min(archived_at) FROM leasehold.archived_tasks), (SELECT max(archived_at) FROM leasehold.archived_tasks),
    (SELECT coalesce(sum(pg_total_relation_size(c.oid)), 0)::bigint FROM pg_class c
     WHERE c.relnamespace = 'leasehold'::regnamespace AND c.relkind = 'r' AND c.relname LIKE 'archived\_%'),
    (SELECT coalesce(sum(pg_total_relation_size(c.oid)), 0)::bigint FROM pg_class c
     WHERE c.relnamespace = 'leasehold'::regnamespace AND c.relkind = 'r'
       AND c.relname IN ('agent_runs','run_journal','lease_journal','tool_operations','operation_journal','operation_desk')),
    s.bytes, s.bytes_per_day, a.exported_through, s.failures,
    coalesce((SELECT format('task %s: %s', f.task_id, f.error) FROM leasehold.retention_failures f ORDER BY f.failed_at DESC LIMIT 1), '')
  FROM leasehold.retention_state a, leasehold.storage_stats() s`

// ArchiveState measures the archive.
func (s *Store) ArchiveState(ctx context.Context) (ArchiveState, error) {
	return queryRow(ctx, s, retried("measure the archive", archiveStateSQL), pgx.RowToStructByPos[ArchiveState])
}

const sampleStorageSQL = `SELECT leasehold.sample_storage()::text`

// SampleStorage records the size of the schema, from which [ArchiveState.BytesPerDay] is computed.
// Reconcilers call it.
func (s *Store) SampleStorage(ctx context.Context) error {
	return s.exec(ctx, retried("sample the size of the schema", sampleStorageSQL))
}

// ArchiveFault describes an archived task whose rows have changed since it was archived.
type ArchiveFault struct {
	TaskID protocol.TaskID `json:"task_id"`
	Fault  string          `json:"fault"`
}

// A digest starts with the row count, which distinguishes missing rows from altered ones.
const checkArchiveSQL = `SELECT t.task_id, CASE
      WHEN d.digest <> t.digest THEN 'its rows have the digest ' || d.digest || ' and had ' || t.digest
      WHEN EXISTS (SELECT FROM leasehold.agent_runs r WHERE r.task_id = t.task_id) THEN 'one of its runs is not archived'
    END
  FROM (SELECT x.task_id, x.digest FROM leasehold.archived_tasks x WHERE x.task_id > $1 ORDER BY x.task_id LIMIT $2) t
  CROSS JOIN LATERAL (SELECT leasehold.archive_digest(t.task_id) AS digest OFFSET 0) d
  ORDER BY t.task_id`

// CheckArchive verifies every row of up to limit archived tasks with ids greater than after. It returns the number of
// tasks checked, the last task's id, and the faults.
func (s *Store) CheckArchive(
	ctx context.Context, after protocol.TaskID, limit int,
) (checked int, last protocol.TaskID, faults []ArchiveFault, err error) {
	type row struct {
		Task  string
		Fault *string
	}
	rows, err := query(ctx, s, retried("check the archive", checkArchiveSQL, string(after), limit), pgx.RowToStructByPos[row])
	if err != nil {
		return 0, "", nil, err
	}
	for _, r := range rows {
		last = protocol.TaskID(r.Task)
		if r.Fault != nil {
			faults = append(faults, ArchiveFault{last, *r.Fault})
		}
	}
	return len(rows), last, faults, nil
}

const checkArchivedRunsSQL = `SELECT c.run_id, c.task_id,
    CASE WHEN d.digest <> c.digest THEN format('the rows of run %s have the digest %s and had %s', c.run_id, d.digest, c.digest) END
  FROM (SELECT * FROM leasehold.archived_chain_runs x WHERE x.run_id > $1 ORDER BY x.run_id LIMIT $2) c
  CROSS JOIN LATERAL (SELECT leasehold.chain_run_digest(c.run_id) AS digest OFFSET 0) d
  ORDER BY c.run_id`

// CheckArchivedRuns is [Store.CheckArchive] for the runs of continue-as-new chains that were archived
// before their tasks.
func (s *Store) CheckArchivedRuns(
	ctx context.Context, after protocol.RunID, limit int,
) (checked int, last protocol.RunID, faults []ArchiveFault, err error) {
	type row struct {
		Run   uuid.UUID
		Task  string
		Fault *string
	}
	rows, err := query(ctx, s, retried("check the archive", checkArchivedRunsSQL, uuid.UUID(after), limit), pgx.RowToStructByPos[row])
	for _, r := range rows {
		last = protocol.RunID(r.Run)
		if r.Fault != nil {
			faults = append(faults, ArchiveFault{protocol.TaskID(r.Task), *r.Fault})
		}
	}
	return len(rows), last, faults, err
}

// ArchivePlace reports whether a task is archived, and if not, why.
type ArchivePlace struct {
	TaskID     protocol.TaskID `json:"task_id"`
	ArchivedAt *time.Time      `json:"archived_at,omitempty"`
	Digest     string          `json:"digest,omitempty"`
	// KeptBecause says why the task is not archived. It is empty if the task is archived or
	// eligible.
	KeptBecause string `json:"kept_because,omitempty"`
	// NotPurgedBecause says why a run is not purged. Only [Store.RunArchivePlace] sets it, and only
	// if a rule purges.
	NotPurgedBecause string `json:"not_purged_because,omitempty"`
}

const archivePlaceSQL = `SELECT t.task_id, a.archived_at, coalesce(a.digest, ''),
    CASE WHEN a.task_id IS NULL THEN coalesce(leasehold.why_kept(t.task_id, $2, $3, $4, $5), '') ELSE '' END, ''
  FROM leasehold.agent_tasks t LEFT JOIN leasehold.archived_tasks a ON a.task_id = t.task_id
  WHERE t.task_id = $1`

// ArchivePlace evaluates one task under the rules r. The error wraps ErrNotFound.
func (s *Store) ArchivePlace(ctx context.Context, id protocol.TaskID, r Retention) (ArchivePlace, error) {
	c := r.columns()
	list, err := query(ctx, s, retried("find task", archivePlaceSQL, string(id), c.tenants, c.workflows, c.queues, c.archiveMS),
		pgx.RowToStructByPos[ArchivePlace])
	return one(fmt.Sprintf("task %q", id), list, err)
}

const runArchivePlaceSQL = `SELECT r.task_id, coalesce(c.archived_at, a.archived_at), coalesce(c.digest, a.digest, ''),
    coalesce(leasehold.why_run_kept($1, $2, $3, $4, $5), ''),
    coalesce(CASE WHEN 0 < ANY ($6::bigint[]) THEN leasehold.why_not_purged($1, $2, $3, $4, $6, $7) END, '')
  FROM (SELECT x.task_id FROM leasehold.all_runs x WHERE x.run_id = $1) r
  LEFT JOIN leasehold.archived_chain_runs c ON c.run_id = $1
  LEFT JOIN leasehold.archived_tasks a ON a.task_id = r.task_id`

// RunArchivePlace is [Store.ArchivePlace] for a run, which may be archived or purged before its task.
func (s *Store) RunArchivePlace(ctx context.Context, id protocol.RunID, r Retention) (ArchivePlace, error) {
	c := r.columns()
	list, err := query(ctx, s, retried("find run", runArchivePlaceSQL,
		uuid.UUID(id), c.tenants, c.workflows, c.queues, c.archiveMS, c.purgeMS, c.export).byKey(), pgx.RowToStructByPos[ArchivePlace])
	return one("run "+id.String(), list, err)
}
