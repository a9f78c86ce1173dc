package store

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store/internal/chat"
)

// NotificationRoute says which events a tool is told about.
type NotificationRoute struct {
	Tool string
	// Events are any of approval, question, review, blocked, stuck and failed.
	Events []string
	// Queue is where the notifications run. A worker must serve the plan workflow there.
	Queue string
	// ConsoleURL is the base of the links, without a final slash.
	ConsoleURL string
	// Brief leaves out questions, responses and error messages, also for tasks without hidden fields.
	Brief bool
	// Stuck lists the runs to report under the event "stuck", with their causes. Only Kind, Since and OperationID of a Cause are
	// used.
	Stuck map[protocol.RunID]Cause
}

const dueEventsSQL = `SELECT leasehold.due_events($1, $2, $3, $4, $5, nullif($6::jsonb, 'null'))`

const announceEventsSQL = `SELECT created, refused FROM leasehold.announce_events($1, $2, $3, $4)`

// SendNotifications creates tasks that call the route's tool: one task for each new event, or a single task for a burst
// of events. It returns the number of tasks created. Any number of reconcilers may call it.
func (s *Store) SendNotifications(ctx context.Context, r NotificationRoute) (int, error) {
	// Behind a pooler the driver does not know the types of parameters, so JSON is passed as text.
	stuck, err := json.Marshal(r.Stuck)
	if err != nil {
		return 0, fmt.Errorf("read events: %w", err)
	}
	verb := "send notifications to " + r.Tool // both calls share one batch size
	due, err := queryRow(ctx, s, s.shrinking(retried(verb, dueEventsSQL, r.Tool, r.Events, r.Queue, r.ConsoleURL, r.Brief, string(stuck))), pgx.RowTo[[]byte])
	if err != nil || due == nil {
		return 0, err
	}
	var events chat.Events
	if err := json.Unmarshal(due, &events); err != nil {
		return 0, fmt.Errorf("read events: %w", err)
	}
	n, err := queryRow(ctx, s, s.shrinking(retried(verb, announceEventsSQL, r.Tool, r.Queue, string(due), events.Messages())),
		pgx.RowToStructByPos[struct{ Created, Refused int }])
	if n.Created > 0 {
		s.notifier.send(ChannelRuns)
	}
	if n.Refused > 0 {
		s.logger.WarnContext(ctx, "notifications were not delivered; their events are announced again", "tool", r.Tool, "events", n.Refused)
	}
	return n.Created, err
}
