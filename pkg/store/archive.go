package store

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Retention sets how long tasks stay in the live tables after their last run has ended. The first
// matching rule applies. A task that matches no rule is never archived.
type Retention []RetentionRule

// RetentionRule matches tasks by tenant, workflow and queue. An empty field matches any value.
type RetentionRule struct {
	Tenant, Workflow, Queue string
	// After is the retention period. Zero means forever.
	After time.Duration
}

// Ends reports whether any task is ever archived.
func (r Retention) Ends() bool {
	return slices.ContainsFunc(r, func(rule RetentionRule) bool { return rule.After > 0 })
}

// columns returns the rules as array arguments.
func (r Retention) columns() (tenants, workflows, queues []string, ages []int64) {
	tenants, workflows, queues = make([]string, 0, len(r)), make([]string, 0, len(r)), make([]string, 0, len(r))
	ages = make([]int64, 0, len(r))
	for _, rule := range r {
		tenants, workflows, queues = append(tenants, rule.Tenant), append(workflows, rule.Workflow), append(queues, rule.Queue)
		ages = append(ages, rule.After.Milliseconds())
	}
	return tenants, workflows, queues, ages
}

// Archived counts what ArchiveTasks has moved.
type Archived struct {
	Tasks   int   `json:"tasks"`
	Runs    int   `json:"runs"`
	Entries int64 `json:"rows"` // rows of all tables
}

// Add adds the counts of b to a.
func (a *Archived) Add(b Archived) {
	a.Tasks, a.Runs, a.Entries = a.Tasks+b.Tasks, a.Runs+b.Runs, a.Entries+b.Entries
}

// -- name: ArchiveTasks
const archiveTasksSQL = `SELECT next, tasks, runs, entries FROM leasehold.archive_tasks($1, $2, $3, $4, $5, $6, $7)`

// ArchiveTasks runs one step of a pass over all runs. It examines up to limit runs (at most 100)
// that follow after, and archives the tasks whose retention period has ended.
//
// A pass starts at the zero id. next is the start of the following step, or the zero id when the
// pass is complete. Repeating a step archives nothing more.
func (s *Store) ArchiveTasks(
	ctx context.Context, after protocol.RunID, limit int, r Retention, by string,
) (moved Archived, next protocol.RunID, err error) {
	tenants, workflows, queues, ages := r.columns()
	type row struct {
		Next *protocol.RunID
		Archived
	}
	got, err := queryRow(ctx, s, retried("archive tasks", archiveTasksSQL, uuid.UUID(after), limit, tenants, workflows, queues, ages, by),
		pgx.RowToStructByPos[row])
	return got.Archived, deref(got.Next), err
}

// ArchiveState describes the size and age of the archive.
type ArchiveState struct {
	Tasks  int64      `json:"tasks"`
	Oldest *time.Time `json:"oldest,omitempty"` // the earliest archiving time
	Newest *time.Time `json:"newest,omitempty"`
	Bytes  int64      `json:"bytes"` // of the archive tables and their indexes
	// LiveBytes is the size of the corresponding live tables and their indexes.
	LiveBytes int64 `json:"live_bytes"`
}

// -- name: ArchiveState
const archiveStateSQL = `SELECT a.tasks, a.oldest, a.newest,
    (SELECT coalesce(sum(pg_total_relation_size(c.oid)), 0)::bigint FROM pg_class c
     WHERE c.relnamespace = 'leasehold'::regnamespace AND c.relkind = 'r' AND c.relname LIKE 'archived\_%'),
    (SELECT coalesce(sum(pg_total_relation_size(c.oid)), 0)::bigint FROM pg_class c
     WHERE c.relnamespace = 'leasehold'::regnamespace AND c.relkind = 'r'
       AND c.relname IN ('agent_runs','run_journal','lease_journal','tool_operations','operation_journal','operation_desk'))
  FROM (SELECT count(*) AS tasks, min(archived_at) AS oldest, max(archived_at) AS newest FROM leasehold.archived_tasks) a`

// ArchiveState measures the archive.
func (s *Store) ArchiveState(ctx context.Context) (ArchiveState, error) {
	return queryRow(ctx, s, retried("measure the archive", archiveStateSQL), pgx.RowToStructByPos[ArchiveState])
}

// ArchiveFault describes an archived task whose rows have changed since it was archived.
type ArchiveFault struct {
	TaskID protocol.TaskID `json:"task_id"`
	Fault  string          `json:"fault"`
}

// A digest starts with the row count, which distinguishes missing rows from altered ones.
//
// -- name: CheckArchive
const checkArchiveSQL = `SELECT t.task_id, CASE
      WHEN d.digest <> t.digest THEN 'its rows have the digest ' || d.digest || ' and had ' || t.digest
      WHEN EXISTS (SELECT FROM leasehold.agent_runs r WHERE r.task_id = t.task_id) THEN 'a run of it is not archived'
    END
  FROM (SELECT x.task_id, x.digest FROM leasehold.archived_tasks x WHERE x.task_id > $1 ORDER BY x.task_id LIMIT $2) t
  CROSS JOIN LATERAL (SELECT leasehold.archive_digest(t.task_id) AS digest OFFSET 0) d
  ORDER BY t.task_id`

// CheckArchive verifies every row of up to limit archived tasks whose ids follow after. It returns
// the number of tasks checked, the last task's id, and the faults.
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

// ArchivePlace reports whether a task is archived, and if not, why.
type ArchivePlace struct {
	TaskID     protocol.TaskID `json:"task_id"`
	ArchivedAt *time.Time      `json:"archived_at,omitempty"`
	Digest     string          `json:"digest,omitempty"`
	// KeptBecause says why the task is not archived. It is empty if the task is archived or
	// eligible.
	KeptBecause string `json:"kept_because,omitempty"`
}

// -- name: ArchivePlace
const archivePlaceSQL = `SELECT t.task_id, a.archived_at, coalesce(a.digest, ''),
    CASE WHEN a.task_id IS NULL THEN coalesce(leasehold.why_kept(t.task_id, $2, $3, $4, $5), '') ELSE '' END
  FROM leasehold.agent_tasks t LEFT JOIN leasehold.archived_tasks a ON a.task_id = t.task_id
  WHERE t.task_id = $1`

// ArchivePlace evaluates one task under the rules r. The error wraps ErrNotFound.
func (s *Store) ArchivePlace(ctx context.Context, id protocol.TaskID, r Retention) (ArchivePlace, error) {
	tenants, workflows, queues, ages := r.columns()
	list, err := query(ctx, s, retried("find task", archivePlaceSQL, string(id), tenants, workflows, queues, ages),
		pgx.RowToStructByPos[ArchivePlace])
	return one(fmt.Sprintf("task %q", id), list, err)
}
