package control

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// unreadBatch is the number of tasks in one query.
const unreadBatch = 1000

// unreadTargets maps tasks to the fields that get the unread messages of their conversation.
type unreadTargets map[protocol.TaskID][]**store.UnreadMessages

func (t unreadTargets) add(task protocol.TaskID, field **store.UnreadMessages) {
	t[task] = append(t[task], field)
}

// addOperation adds an operation that an operator may yet approve or resend.
func (t unreadTargets) addOperation(o *store.OperationView) {
	if o.Status == protocol.OperationPrepared || o.Status == protocol.OperationUnknown {
		t.add(o.TaskID, &o.UnreadMessages)
	}
}

// setUnread fills the fields in targets for each task whose conversation has unread messages. It needs no scope check: the caller
// has checked the tasks, and a sub-agent's task has the same tenant as the conversation that it belongs to.
func (s *Service) setUnread(ctx context.Context, targets unreadTargets) error {
	for batch := range slices.Chunk(slices.Sorted(maps.Keys(targets)), unreadBatch) {
		found, err := dbquery.ReadUnread(ctx, s.store.Pool(), batch)
		if err != nil {
			return err
		}
		if len(found) == 0 {
			continue
		}
		conversations := make([]protocol.TaskID, len(found))
		for i, u := range found {
			conversations[i] = u.Conversation
		}
		private, err := s.hiddenTasks(ctx, conversations)
		if err != nil {
			return err
		}
		for _, u := range found {
			view, err := maskUnread(u, u.HiddenReply || slices.Contains(private, u.Conversation))
			if err != nil {
				return err
			}
			for _, task := range u.Tasks {
				for _, field := range targets[task] {
					*field = view
				}
			}
		}
	}
	return nil
}

func maskUnread(u dbquery.Unread, private bool) (*store.UnreadMessages, error) {
	view := &store.UnreadMessages{TaskID: u.Conversation, Total: u.Total}
	if err := json.Unmarshal(u.Messages, &view.Messages); err != nil {
		return nil, fmt.Errorf("decode the unread messages of task %s: %w", u.Conversation, err)
	}
	for i := range view.Messages {
		m := &view.Messages[i]
		m.Text = maskText(m.Text, private)
		m.Truncated = m.Truncated && !private
	}
	return view, nil
}

// UnreadNote describes what an unread message has besides its text.
func UnreadNote(m store.UnreadMessage) string {
	var parts []string
	if m.Sender != "" {
		parts = append(parts, "sent by "+m.Sender)
	}
	if note := MessageNote(&store.MessageView{Images: m.Images, End: m.End, Interrupt: m.Interrupt}); note != "" {
		parts = append(parts, note)
	}
	if m.Truncated {
		parts = append(parts, "truncated")
	}
	return strings.Join(parts, ", ")
}
