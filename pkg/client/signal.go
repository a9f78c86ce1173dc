package client

import (
	"context"
	"encoding/json"
	"errors"
	"net/url"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// SendSignal sends a signal to a run or a task. See [store.Store.SendSignal]. After a lost
// response, the call is repeated only if the signal has a key.
func (c *Client) SendSignal(ctx context.Context, signal store.Signal, by store.Actor) (store.SentSignal, error) {
	// A server may close the connection on a large request, which would leave the outcome unknown.
	err := protocol.CheckSize(len(signal.Data), protocol.MaxSignalBytes)
	if len(signal.Data) > 0 && !json.Valid(signal.Data) {
		err = errors.New("is not valid JSON")
	}
	if err != nil {
		return store.SentSignal{}, &protocol.FieldError{Field: "data", Err: err}
	}
	body := map[string]any{"name": signal.Name, "key": signal.Key, "question": signal.Question, "reason": by.Reason}
	if len(signal.Data) > 0 {
		body["data"] = signal.Data
	}
	ask := post(body, "runs", signal.RunID.String(), "signals")
	if signal.RunID.IsZero() && signal.TaskID != "" {
		ask = post(body, "tasks", string(signal.TaskID), "signals")
	}
	ask.repeat = signal.Key != ""
	return do[store.SentSignal](ctx, c, ask)
}

// ListQuestions returns up to p.Limit open questions, newest first.
func (c *Client) ListQuestions(ctx context.Context, p store.Page) ([]store.OpenQuestion, error) {
	ask := get("inbox", "questions")
	ask.query = url.Values{}
	return collect[store.OpenQuestion](ctx, c, ask, paged(ask.query, p))
}
