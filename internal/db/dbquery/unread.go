package dbquery

import (
	"context"
	"encoding/json"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/dbcall"
	"github.com/leasehold/leasehold/pkg/protocol"
)

const (
	maxUnreadMessages   = 10
	maxUnreadCharacters = 2000
)

// Unread holds the unmasked messages that a conversation has not received.
type Unread struct {
	Conversation protocol.TaskID
	// Tasks are those of the requested tasks that are the conversation or its sub-agents.
	Tasks []protocol.TaskID
	Total int
	// Messages is a JSON array of store.UnreadMessage.
	Messages json.RawMessage
	// HiddenReply is set if the worker has marked a recent model reply as belonging to a task with hidden fields.
	HiddenReply bool
}

// Each conversation is read once. Its input and journal are large, so they are read only if it has messages.
const readUnreadSQL = `WITH RECURSIVE agent(requested, task_id, run_id) AS (
    SELECT t.task_id, t.task_id, t.active_run_id FROM unnest($1::text[]) i(id)
    CROSS JOIN LATERAL (SELECT x.task_id, x.workflow, x.active_run_id FROM leasehold.agent_tasks x WHERE x.task_id = i.id OFFSET 0) t
    WHERE t.workflow = 'agent'
    UNION
    SELECT a.requested, t.task_id, t.active_run_id FROM agent a
    CROSS JOIN LATERAL (SELECT x.parent_run_id FROM leasehold.child_tasks x WHERE x.task_id = a.task_id OFFSET 0) c
    CROSS JOIN LATERAL (SELECT x.task_id FROM leasehold.all_runs x WHERE x.run_id = c.parent_run_id OFFSET 0) r
    CROSS JOIN LATERAL (SELECT x.task_id, x.workflow, x.active_run_id FROM leasehold.agent_tasks x WHERE x.task_id = r.task_id OFFSET 0) t
    WHERE t.workflow = 'agent'
  ), mailbox AS MATERIALIZED (
    SELECT a.task_id, a.run_id, array_agg(a.requested) AS tasks, (SELECT count(*) FROM ` + unreadEvents + `) AS total
    FROM agent a GROUP BY a.task_id, a.run_id)
  SELECT a.task_id, a.tasks, a.total, (` + newestUnread + `), EXISTS (` + hiddenReplies + `)
  FROM mailbox a
  WHERE CASE WHEN a.total > 0 THEN (SELECT x.input -> 'conversation' = 'true' FROM leasehold.agent_runs x WHERE x.run_id = a.run_id) END`

const unreadEvents = `leasehold.run_events x WHERE x.run_id = a.run_id AND x.name = 'message' AND NOT x.received`

// newestUnread accepts any JSON, because signal_task does not validate a message.
const newestUnread = `SELECT jsonb_agg(jsonb_build_object(
        'text', left(t.text, $3), 'truncated', length(t.text) > $3,
        'images', CASE WHEN jsonb_typeof(e.data -> 'images') = 'array' THEN jsonb_array_length(e.data -> 'images') END,
        'end', e.data -> 'end' = 'true', 'interrupt', e.data -> 'interrupt' = 'true',
        'sender', e.sender, 'sent_at', e.created_at) ORDER BY e.event_id)
      FROM (SELECT x.event_id, x.data, x.sender, x.created_at FROM ` + unreadEvents + ` ORDER BY x.event_id DESC LIMIT $2) e
      CROSS JOIN LATERAL (SELECT CASE WHEN jsonb_typeof(e.data -> 'text') = 'string' THEN e.data ->> 'text' END OFFSET 0) t(text)`

// hiddenReplies finds a model reply that is marked as hidden. It reads only the last 500 steps of the run, and of each run that
// it resumes. At most 100 tool calls follow one reply, so those steps include the latest reply.
const hiddenReplies = `WITH RECURSIVE resumed(run_id) AS (
        SELECT a.run_id
        UNION SELECT (SELECT x.resumed_from FROM leasehold.all_runs x WHERE x.run_id = r.run_id) FROM resumed r)
      SELECT FROM resumed r CROSS JOIN LATERAL (
        SELECT x.payload FROM leasehold.all_run_journal x WHERE x.run_id = r.run_id AND x.kind = 'step' ORDER BY x.revision DESC LIMIT 500) j
      WHERE j.payload #> '{do,hidden}' = 'true'`

// ReadUnread returns an entry for each conversation of the tasks that has unread messages.
func ReadUnread(ctx context.Context, pool *pgxpool.Pool, tasks []protocol.TaskID) ([]Unread, error) {
	ids := mapSlice(tasks, func(id protocol.TaskID) string { return string(id) })
	call := byKey(dbcall.Retried("read unread messages", readUnreadSQL, ids, maxUnreadMessages, maxUnreadCharacters))
	return dbcall.Query(ctx, pool, call, func(row pgx.CollectableRow) (u Unread, err error) {
		err = row.Scan(&u.Conversation, &u.Tasks, &u.Total, (*[]byte)(&u.Messages), &u.HiddenReply)
		Decode(&u.Messages)
		return u, err
	})
}
