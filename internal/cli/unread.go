package cli

import (
	"fmt"
	"strings"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/text/textfmt"
	"github.com/leasehold/leasehold/pkg/store"
)

// unreadPair has one line for each unread message, so that a text cannot imitate another sender's line.
func unreadPair(u *store.UnreadMessages) pair {
	if u == nil {
		return pair{}
	}
	heading := fmt.Sprintf("%d message(s) to %s that the agent has not read", u.Total, u.TaskID)
	if u.Total > len(u.Messages) {
		heading += fmt.Sprintf("; the newest %d", len(u.Messages))
	}
	lines := []string{heading}
	for _, m := range u.Messages {
		lines = append(lines, textfmt.Escape(stamp(m.SentAt)+prefixed("  ", control.UnreadNote(m))+prefixed(": ", m.Text), ""))
	}
	return pair{"unread", strings.Join(lines, "\n")}
}
