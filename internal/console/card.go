package console

import (
	"time"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/card"
)

// toolCard presents the operations of a tool.
type toolCard control.Tool

// toolOf returns the configuration of the tool name, or else that of its pattern, such as fs.*. If
// neither is configured, the result has only the name.
func (c *Console) toolOf(name string) toolCard {
	for _, entry := range []string{name, protocol.ToolPattern(name)} {
		for _, t := range c.Control.Tools() {
			if t.Name == entry {
				t.Name = name
				return toolCard(t)
			}
		}
	}
	return toolCard{Name: name}
}

func subject(o store.OperationView) card.Subject {
	return card.Subject{OperationID: string(o.OperationID), RemoteID: o.RemoteID, Request: o.Request}
}

// effect summarizes a masked operation in one sentence. Without a configured summary, it uses the
// tool's name and resource key.
func (t toolCard) effect(o store.OperationView, promises tools.Capabilities) string {
	if s := t.Card.Sentence(subject(o)); s != "" {
		return s
	}
	if promises.ResourceKey == "" || len(o.Request) == 0 {
		return ""
	}
	return o.Tool + " on " + card.Value(o.Request, promises.ResourceKey)
}

// due describes an operation's review deadline. The zero value shows nothing.
type due struct{ Tone, Text string }

func (t toolCard) due(since time.Time) due {
	within := t.Card.DecideWithin
	if within == 0 {
		within = card.Day
	}
	switch left := within - time.Since(since); {
	case left <= 0:
		return due{"bad", "overdue for " + span(-left)}
	case left < within/2:
		return due{"warn", "due in " + span(left)}
	default:
		return due{"calm", "due in " + span(left)}
	}
}

// waitsSince returns when an operation started to wait for an operator.
func waitsSince(o store.OperationView) time.Time {
	if o.UnknownSince != nil {
		return *o.UnknownSince
	}
	return o.CreatedAt
}

// maxSentences limits the inbox rows that show a summary. A longer inbox needs a filtered view.
const maxSentences = 200

// effects adds to each row its summary, or else its arguments.
func (c *Console) effects(q *request, list []inboxRow) error {
	var ids []protocol.OperationID
	for _, i := range list[:min(len(list), maxSentences)] {
		ids = append(ids, i.OperationID)
	}
	if len(ids) == 0 {
		return nil
	}
	requests, err := c.Control.Requests(q.Context(), ids)
	if err != nil {
		return err
	}
	for n, i := range list {
		if request, ok := requests[i.OperationID]; ok {
			i.Request = request
			t := c.toolOf(i.Tool)
			list[n].Effect = t.effect(i.OperationView, t.Capabilities)
			if i.Waiting == store.WaitingApproval {
				list[n].Warnings = c.Control.CallWarnings(i.OperationView)
			}
			if t.Card.Summary == "" {
				list[n].Arguments = request
			}
		}
	}
	return nil
}
