// Package ticket opens help desk tickets over a line-based TCP protocol.
//
// A ticket is named after its operation ID and stores the request digest:
//
//	OPEN name digest request  ->  DONE id digest | TAKEN id digest | BUSY | LATER seconds | NO reason
//	FIND name                 ->  DONE id digest | BUSY | NONE
//
// NO is final, and is never returned for an existing ticket.
package ticket

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
)

// longestAnswer limits a response, in bytes.
const longestAnswer = 4 << 10

type adapter struct{ settings Settings }

var (
	_ tools.Adapter = (*adapter)(nil)
	_ tools.Querier = (*adapter)(nil)
	_ tools.Bounded = (*adapter)(nil)
)

// RequestTimeout implements tools.Bounded.
func (a *adapter) RequestTimeout() time.Duration { return a.settings.Timeout }

// Call implements tools.Adapter.
func (a *adapter) Call(ctx context.Context, req tools.Request) tools.Outcome {
	answer, sent, err := a.exchange(ctx, fmt.Sprintf("OPEN %s %s %s\n", req.OperationID, req.Digest, req.Body))
	switch {
	case err != nil && !sent:
		return tools.Outcome{Kind: tools.NotSent, Detail: err.Error(), OwnDetail: "not sent"}
	case err != nil: // the request may have arrived
		return tools.Outcome{Kind: tools.Unknown, Detail: err.Error(), OwnDetail: "sent, but no response"}
	}
	word, rest, _ := strings.Cut(answer, " ")
	switch word {
	case "DONE", "TAKEN":
		return owned(req, answer, rest)
	case "BUSY":
		return tools.Outcome{Kind: tools.InProgress, Detail: answer}
	case "NO":
		return tools.Outcome{Kind: tools.Rejected, Detail: answer, OwnDetail: "refused"}
	case "LATER": // the service guarantees that it did nothing
		if seconds, err := strconv.ParseUint(rest, 10, 16); err == nil {
			return tools.Outcome{Kind: tools.NotExecuted, RetryAfter: time.Duration(seconds) * time.Second, Detail: answer}
		}
	}
	return tools.Outcome{Kind: tools.Unknown, Detail: answer}
}

// Query implements tools.Querier. A failed query is always Unknown.
func (a *adapter) Query(ctx context.Context, req tools.Request) tools.Outcome {
	answer, _, err := a.exchange(ctx, fmt.Sprintf("FIND %s\n", req.OperationID))
	if err != nil {
		return tools.Outcome{Kind: tools.Unknown, Detail: err.Error()}
	}
	word, rest, _ := strings.Cut(answer, " ")
	switch word {
	case "DONE":
		return owned(req, answer, rest)
	case "BUSY":
		return tools.Outcome{Kind: tools.InProgress, Detail: answer}
	case "NONE":
		return tools.Outcome{Kind: tools.Absent, Detail: answer}
	}
	return tools.Outcome{Kind: tools.Unknown, Detail: answer}
}

// owned parses "id digest" and checks that the ticket belongs to req.
func owned(req tools.Request, answer, rest string) tools.Outcome {
	id, digest, ok := strings.Cut(rest, " ")
	switch {
	case !ok || id == "":
		return tools.Outcome{Kind: tools.Unknown, Detail: answer}
	case digest != req.Digest:
		return tools.Outcome{Kind: tools.KeyConflict, Detail: answer}
	}
	result, err := json.Marshal(map[string]string{"ticket": id})
	if err != nil {
		return tools.Outcome{Kind: tools.Unknown, Detail: err.Error()}
	}
	return tools.Outcome{Kind: tools.Succeeded, RemoteID: id, Result: result, Detail: answer}
}

// exchange sends one line on a new connection and reads one line. sent is
// false only if no byte of it was handed to the operating system.
func (a *adapter) exchange(ctx context.Context, line string) (answer string, sent bool, err error) {
	limit, cancel := context.WithTimeout(ctx, a.settings.Timeout)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(limit, "tcp", a.settings.Address)
	if err != nil {
		return "", false, err
	}
	defer conn.Close()
	// Reads and writes end with the context, whether by deadline or by cancel.
	stop := context.AfterFunc(limit, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	defer stop()

	// Check the original context last: it also accounts for system suspend.
	if err := ctx.Err(); err != nil {
		return "", false, err
	}
	if n, err := io.WriteString(conn, line); err != nil {
		return "", n > 0, err
	}
	answer, err = bufio.NewReader(io.LimitReader(conn, longestAnswer)).ReadString('\n')
	if err != nil { // includes a truncated response
		return "", true, fmt.Errorf("read response: %w", err)
	}
	return strings.TrimSuffix(answer, "\n"), true, nil
}
