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

// toolOf is a configured tool, or one of which nothing but its name is known.
func (c *Console) toolOf(name string) toolCard {
	for _, t := range c.Control.Tools() {
		if t.Name == name {
			return toolCard(t)
		}
	}
	return toolCard{Name: name}
}

func subject(o store.OperationView) card.Subject {
	return card.Subject{OperationID: string(o.OperationID), RemoteID: o.RemoteID, Request: o.Request}
}

// effect is what a masked operation does, in one sentence. Without one in the
// configuration it is the tool and what it acts on, as far as its promises tell.
func (t toolCard) effect(o store.OperationView, promises tools.Capabilities) string {
	if s := t.Card.Sentence(subject(o)); s != "" {
		return s
	}
	if promises.ResourceKey == "" || len(o.Request) == 0 {
		return ""
	}
	return o.Tool + " on " + card.Value(o.Request, promises.ResourceKey)
}

// due is how far a person's time for an operation has gone; the zero one is nobody's.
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

// waitsSince is since when an operation waits for a person.
func waitsSince(o store.OperationView) time.Time {
	if o.UnknownSince != nil {
		return *o.UnknownSince
	}
	return o.CreatedAt
}

// maxSentences is how many rows of the inbox say what they are about: who has more
// needs another view of them.
const maxSentences = 200

// effects are the sentences of a list.
func (c *Console) effects(q *request, list []inboxRow) error {
	var ids []protocol.OperationID
	for _, i := range list[:min(len(list), maxSentences)] {
		if t := c.toolOf(i.Tool); t.Card.Summary+t.Capabilities.ResourceKey != "" || i.Waiting == store.WaitingApproval {
			ids = append(ids, i.OperationID)
		}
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
			if i.Waiting == store.WaitingApproval && t.Card.Summary == "" {
				list[n].Arguments = request
			}
		}
	}
	return nil
}
