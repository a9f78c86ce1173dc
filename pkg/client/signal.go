package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/url"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// maxStartBytes limits the task in a signal request.
const maxStartBytes = 1 << 20

// SendSignal sends a signal to a run or a task, and first creates the task if signal.Start is set and the task does not
// exist. See [store.Store.SendSignal]. After a lost response, the call is repeated only if the signal has a key.
//
// An agent's conversation takes the signal "message", with an agent.UserMessage as its data. For example,
// {"text": "Stop", "interrupt": true} interrupts the agent.
func (c *Client) SendSignal(ctx context.Context, signal Signal, by Actor) (SentSignal, error) {
	// A server may close the connection on a large request, which would leave the outcome unknown.
	err := protocol.CheckSize(len(signal.Data), protocol.MaxSignalBytes)
	if len(signal.Data) > 0 && !json.Valid(signal.Data) {
		err = errors.New("is not valid JSON")
	}
	if err != nil {
		return SentSignal{}, &FieldError{Field: "data", Err: err}
	}
	body := map[string]any{"name": signal.Name, "key": signal.Key, "question": signal.Question, "reason": by.Reason}
	if len(signal.Data) > 0 {
		body["data"] = signal.Data
	}
	if !signal.AcceptedAt.IsZero() {
		body["accepted_at"] = signal.AcceptedAt
	}
	if signal.Start != nil {
		start, err := encode(newTask(*signal.Start))
		if err := cmp.Or(err, protocol.CheckSize(len(start), maxStartBytes)); err != nil {
			return SentSignal{}, &FieldError{Field: "start", Err: err}
		}
		signal.TaskID = cmp.Or(signal.TaskID, signal.Start.TaskID)
		if signal.TaskID == "" {
			return SentSignal{}, &FieldError{Field: "start.task_id", Err: errors.New("must be given")}
		}
		body["start"] = json.RawMessage(start)
	}
	ask := post(body, "runs", signal.RunID.String(), "signals")
	if signal.RunID.IsZero() && signal.TaskID != "" {
		ask = post(body, "tasks", string(signal.TaskID), "signals")
	}
	ask.repeat = signal.Key != ""
	return do[SentSignal](ctx, c, ask)
}

// ListQuestions returns up to p.Limit open questions, newest first.
func (c *Client) ListQuestions(ctx context.Context, p store.Page) ([]store.OpenQuestion, error) {
	ask := get("inbox", "questions")
	ask.query = url.Values{}
	return collect[store.OpenQuestion](ctx, c, ask, paged(ask.query, p))
}
