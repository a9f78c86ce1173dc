package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// longPoll is how long one request waits. It is well below callTimeout.
const longPoll = 20 * time.Second

var (
	// ErrCancelled means that the task's run was cancelled.
	ErrCancelled = errors.New("the task was cancelled")
	// ErrMasked means that the task has succeeded or replied, but a data policy hides all or part of the result or reply.
	ErrMasked = errors.New("it is masked")
	// ErrPurged means that the task succeeded, but its result has been purged.
	ErrPurged = errors.New("the task succeeded, but its result is purged")
)

// FailedError reports that a task's run failed.
type FailedError struct {
	TaskID TaskID
	RunID  protocol.RunID
	// Failure is the run's masked failure record. It is empty if the task is purged.
	Failure json.RawMessage
	// Code is [store.TaskResult.FailureCode]. It is empty for a [Database].
	Code store.FailureCode
}

func (e *FailedError) Error() string {
	return fmt.Sprintf("task %q failed: %s", e.TaskID, cmp.Or(string(e.Failure), "the cause is purged"))
}

// Results is a source of task results: a [Client], or a [Database].
type Results interface {
	// TaskResult returns a task's state when the task has finished, or after at most wait.
	TaskResult(ctx context.Context, id TaskID, wait time.Duration) (store.TaskResult, error)
}

// TaskResult implements [Results] with one long poll.
func (c *Client) TaskResult(ctx context.Context, id TaskID, wait time.Duration) (store.TaskResult, error) {
	request := get("tasks", string(id), "result")
	request.query = values("wait", min(max(wait, 0), longPoll).String())
	return do[store.TaskResult](ctx, c, request)
}

// TaskValue returns the latest value that a task has published under name, with one long poll. It returns when the
// value's version differs from the argument after, when the task ends, or when wait has passed. wait is capped at 20
// seconds.
func (c *Client) TaskValue(ctx context.Context, id TaskID, name, after string, wait time.Duration) (store.TaskValue, error) {
	request := get("tasks", string(id), "values", name)
	request.query = values("wait", min(max(wait, 0), longPoll).String(), "after", after)
	return do[store.TaskValue](ctx, c, request)
}

// Database reads results through a pool whose login has the role leasehold_submitter.
func Database(pool *pgxpool.Pool) Results { return database{pool} }

type database struct{ pool *pgxpool.Pool }

func (d database) TaskResult(ctx context.Context, id TaskID, wait time.Duration) (store.TaskResult, error) {
	return store.PollTaskResult(ctx, d.pool, id, wait)
}

// Wait waits for a task to finish and decodes its result. Ending ctx does not affect the task.
//
// The error is a [*FailedError], matches [ErrCancelled], [ErrMasked] or [ErrPurged], or comes from [WaitFinished] or
// from decoding the result. With ErrMasked, the visible part of the result is returned too.
func Wait[T any](ctx context.Context, from Results, id TaskID) (result T, err error) {
	r, err := waitSucceeded(ctx, from, id)
	switch {
	case err != nil:
		return result, err
	case r.Purged:
		return result, fmt.Errorf("task %q: %w", id, ErrPurged)
	}
	result, err = decodeVisible[T](r.Result, r.Masked)
	if err != nil {
		return result, fmt.Errorf("task %q has succeeded; decode its result: %w", id, err)
	}
	return result, nil
}

func waitSucceeded(ctx context.Context, from Results, id TaskID) (store.TaskResult, error) {
	r, err := WaitFinished(ctx, from, id)
	switch {
	case err != nil:
	case r.Status == protocol.RunFailed:
		err = &FailedError{TaskID: id, RunID: r.RunID, Failure: r.Failure, Code: r.FailureCode}
	case r.Status == protocol.RunCancelled:
		err = fmt.Errorf("task %q: %w", id, ErrCancelled)
	}
	return r, err
}

// decodeVisible decodes a result or a reply. masked is the server's reason for withholding all of it.
func decodeVisible[T any](data json.RawMessage, masked string) (value T, err error) {
	if len(data) == 0 {
		return value, nil
	}
	err = json.Unmarshal(data, &value)
	switch {
	case masked != "":
		err = fmt.Errorf("%w: %s", ErrMasked, masked)
	case bytes.Contains(data, []byte(`{"$masked":`)):
		// This placeholder for a hidden value decodes into a struct without an error, and would look like real zero values.
		err = ErrMasked
	}
	return value, err
}

// WaitFinished waits until a task has succeeded, failed or been cancelled. Once it has found the
// task, it retries through outages until ctx ends. With an error it returns the last known state.
// The error matches [ErrNotFound] if the task does not exist or is not committed yet.
func WaitFinished(ctx context.Context, from Results, id TaskID) (store.TaskResult, error) {
	last, err := from.TaskResult(ctx, id, 0)
	if err != nil {
		return last, err
	}
	for !last.Status.Terminal() {
		r, err := throughOutages(ctx, func() (store.TaskResult, error) { return from.TaskResult(ctx, id, longPoll) })
		if err != nil {
			return last, fmt.Errorf("wait for task %q: %w", id, err)
		}
		last = r
	}
	return last, nil
}

// throughOutages repeats a call until it succeeds, the server refuses it for good, or ctx ends.
func throughOutages[T any](ctx context.Context, call func() (T, error)) (T, error) {
	refusals := []error{ErrNotFound, ErrInvalid, ErrDenied, ErrConflict, ErrTaskConflict, ErrTerminal, ErrNotAllowed}
	var last error
	for failures := 0; ; failures++ {
		out, err := call()
		if err == nil || slices.ContainsFunc(refusals, func(refusal error) bool { return errors.Is(err, refusal) }) {
			return out, err
		}
		if ctx.Err() == nil {
			last = err
		}
		loops.Sleep(ctx, backoff.Delay(100*time.Millisecond, 5*time.Second, failures))
		switch {
		case ctx.Err() == nil:
		case last == nil:
			return out, ctx.Err()
		default:
			return out, fmt.Errorf("%w; last error: %w", ctx.Err(), last)
		}
	}
}
