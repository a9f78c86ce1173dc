package dbquery

// readTasks is the shared end of every query for one or more tasks. The query must first define the common table
// expression "page", with the tasks' rows.
const readTasks = `
  SELECT t.task_id, t.tenant_id, t.workflow, t.active_run_id,
         coalesce((SELECT x.status FROM ` + allRuns + ` WHERE x.run_id = t.active_run_id LIMIT 1), t.purged_status, ''),
         (SELECT count(*) FROM leasehold.all_runs x WHERE x.task_id = t.task_id),
         t.created_at, t.updated_at, (SELECT a.archived_at FROM leasehold.archived_tasks a WHERE a.task_id = t.task_id), t.labels, t.purged_at
  FROM page t ORDER BY t.created_at DESC, t.task_id DESC`

// TaskSQL reads one task.
const TaskSQL = `WITH page AS (SELECT * FROM leasehold.agent_tasks t WHERE t.task_id = $1)` + readTasks

const (
	// With a row comparison, the planner would count the selectivity of the time twice, and sort
	// the whole range.
	tasksBefore = `t.created_at <= $1 AND (t.created_at <> $1 OR t.task_id < $2)`
	newestTasks = ` ORDER BY t.created_at DESC, t.task_id DESC`
	// rootCreator is null for a child or an undo. It has no index, which would add to the cost of creating every task.
	rootCreator = `CASE WHEN t.compensates IS NULL AND NOT starts_with(t.task_id, 'child/') THEN split_part(t.creators, chr(10), 1) END`
)

// TasksSQL reads up to $3 tasks that have the labels $6 and the creator $7, newest first. Their (created_at, task_id) is less
// than ($1, $2) and at least ($4, $5). The coalesce keeps the planner from using the index on labels, which would read every
// matching task and not just one page.
const TasksSQL = `WITH page AS MATERIALIZED (
    SELECT * FROM leasehold.agent_tasks t
    WHERE ` + tasksBefore + ` AND t.created_at >= $4 AND (t.created_at <> $4 OR t.task_id >= $5)
      AND coalesce(t.labels @> $6::jsonb, $6 IS NULL) AND coalesce($7 IN ('', ` + rootCreator + `), false)` + newestTasks + ` LIMIT $3)` + readTasks

// TasksEdgeSQL finds task number $3 from ($1, $2).
const TasksEdgeSQL = `SELECT t.created_at, t.task_id FROM leasehold.agent_tasks t WHERE ` + tasksBefore + newestTasks + ` OFFSET $3 - 1 LIMIT 1`

// NamedTasksSQL reads a page of the tasks $4 that have the creator $5.
const NamedTasksSQL = `WITH page AS MATERIALIZED (
    SELECT t.* FROM unnest($4::text[]) i(id)
    CROSS JOIN LATERAL (SELECT * FROM leasehold.agent_tasks x WHERE x.task_id = i.id OFFSET 0) t
    WHERE ` + tasksBefore + ` AND $5 IN ('', ` + rootCreator + `)` + newestTasks + ` LIMIT $3)` + readTasks

// LabelledSQL reads up to $2 ids from the index of labels.
const LabelledSQL = `SELECT t.task_id FROM leasehold.agent_tasks t WHERE t.labels @> $1::jsonb LIMIT $2`
