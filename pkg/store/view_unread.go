package store

import (
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// UnreadMessages are the messages of a conversation that its agent has not received yet. The CLI, the API and the
// console add them to run and operation views. The store does not.
type UnreadMessages struct {
	// TaskID is the conversation. For a sub-agent, that is an ancestor's task.
	TaskID protocol.TaskID `json:"task_id"`
	// Total includes the older messages that are left out.
	Total int `json:"total"`
	// Messages are the newest 10, in the order of their arrival.
	Messages []UnreadMessage `json:"messages"`
}

// UnreadMessage is a user's message that waits for an agent. Its text is not escaped.
type UnreadMessage struct {
	Text string `json:"text,omitempty"`
	// Truncated reports that Text has only the first 2,000 characters.
	Truncated bool `json:"truncated,omitempty"`
	// Images is the number of its images.
	Images int `json:"images,omitempty"`
	// End reports that it ends the conversation.
	End bool `json:"end,omitempty"`
	// Interrupt reports that it was sent as an interrupt.
	Interrupt bool      `json:"interrupt,omitempty"`
	Sender    string    `json:"sender,omitempty"`
	SentAt    time.Time `json:"sent_at"`
}
