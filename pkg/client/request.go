package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/pkg/internal/reply"
	"github.com/leasehold/leasehold/pkg/store"
)

// requestTimeout limits a request whose context has no deadline.
const requestTimeout = time.Minute

// Request sends a signal that the workflow receives as a workflow.Request, and returns the workflow's reply to it. The
// signal needs a Key, and either a TaskID or a Start. Request waits, and retries through outages, until the deadline of
// ctx. If ctx has no deadline, the limit is one minute.
//
// A request that has timed out may still be handled. Repeat it with the same key and data: it is handled once,
// and gets the same reply at least until the run that handled it is archived.
//
// If the task ends without a reply, the error is a [*FailedError], or matches [ErrCancelled] or [ErrTerminal].
// Otherwise it matches [ErrMasked] or the error of ctx, or is an error from [Client.SendSignal] or from decoding the
// reply.
func Request[T any](ctx context.Context, c *Client, signal Signal) (out T, err error) {
	if signal.Start != nil {
		signal.TaskID = cmp.Or(signal.TaskID, signal.Start.TaskID)
	}
	switch {
	case signal.TaskID == "" || !signal.RunID.IsZero():
		return out, &FieldError{Field: "task_id", Err: errors.New("must be given, and no run id")}
	case signal.Key == "":
		return out, &FieldError{Field: "key", Err: errors.New("must be given: it identifies the request")}
	}
	request := reply.NewRequest(signal.Name, signal.Key, signal.Data)
	signal.Data, err = encode(request)
	if err != nil {
		return out, &FieldError{Field: "data", Err: errors.New("is not valid JSON")}
	}
	if _, limited := ctx.Deadline(); !limited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, requestTimeout)
		defer cancel()
	}
	if _, err := throughOutages(ctx, func() (SentSignal, error) { return c.SendSignal(ctx, signal, Actor{}) }); err != nil {
		return out, fmt.Errorf("send a request to task %q: %w", signal.TaskID, err)
	}
	value, err := c.awaitValue(ctx, signal.TaskID, request.ReplyTo)
	if err != nil {
		return out, fmt.Errorf("wait for the reply of task %q: %w", signal.TaskID, err)
	}
	out, err = decodeVisible[T](value.Data, value.Masked)
	if err != nil {
		return out, fmt.Errorf("task %q has replied; decode its reply: %w", signal.TaskID, err)
	}
	return out, nil
}

func (c *Client) awaitValue(ctx context.Context, id TaskID, name string) (*store.PublishedValue, error) {
	for {
		state, err := throughOutages(ctx, func() (store.TaskValue, error) { return c.TaskValue(ctx, id, name, "", longPoll) })
		if err != nil || state.Value != nil {
			return state.Value, err
		}
		if state.Status.Terminal() {
			_, err := waitSucceeded(ctx, c, id)
			return nil, cmp.Or(err, ErrTerminal)
		}
	}
}
