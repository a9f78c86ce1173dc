package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

type newTask struct {
	TaskID      protocol.TaskID `json:"task_id"`
	Tenant      string          `json:"tenant_id,omitempty"`
	Workflow    string          `json:"workflow"`
	Queue       string          `json:"queue,omitempty"`
	Input       json.RawMessage `json:"input,omitempty"`
	Priority    int             `json:"priority,omitempty"`
	MaxAttempts int             `json:"max_attempts,omitempty"`
	Deadline    time.Time       `json:"deadline,omitzero"`
	AvailableAt time.Time       `json:"available_at,omitzero"`
	TraceParent string          `json:"traceparent,omitempty"`
	Labels      protocol.Labels `json:"labels,omitempty"`

	ConcurrencyKey   string `json:"concurrency_key,omitempty"`
	ConcurrencyLimit int    `json:"concurrency_limit,omitempty"`
}

// Limits of one request. Every server version accepts a body of batchBytes. A
// larger task is sent by itself.
const (
	batchTasks = 500
	batchBytes = 1<<20 - 1<<10
)

// CreateTasks creates tasks in as many requests as their size needs. It is
// idempotent and retries by itself. On an error it returns the outcomes of the
// tasks before the failed request.
//
// Check the Err of each outcome too. A task that is invalid, or whose id belongs to a different task, is reported only there.
func (c *Client) CreateTasks(ctx context.Context, _ Actor, tasks []NewTask) ([]CreatedTask, error) {
	out := make([]store.CreatedTask, 0, len(tasks))
	for len(out) < len(tasks) {
		batch, err := encodeBatch(tasks[len(out):])
		if err != nil {
			return out, err
		}
		created, err := c.createBatch(ctx, batch)
		if err != nil {
			return out, err
		}
		out = append(out, created...)
	}
	return out, nil
}

// encodeBatch encodes as many of the first tasks as fit in one request.
func encodeBatch(tasks []store.NewTask) ([]json.RawMessage, error) {
	var batch []json.RawMessage
	size := 0
	for _, t := range tasks[:min(len(tasks), batchTasks)] {
		text, err := encode(newTask(t))
		if err != nil {
			return nil, fmt.Errorf("%w: task %q: %w", protocol.ErrInvalid, t.TaskID, err)
		}
		size += len(text)
		if size > batchBytes && len(batch) > 0 {
			break
		}
		batch = append(batch, text)
	}
	return batch, nil
}

func (c *Client) createBatch(ctx context.Context, batch []json.RawMessage) ([]store.CreatedTask, error) {
	request := post(map[string][]json.RawMessage{"tasks": batch}, "task-batches")
	request.repeat = true
	got, err := do[page[struct {
		TaskID  protocol.TaskID `json:"task_id"`
		RunID   string          `json:"run_id"`
		Existed bool            `json:"existed"`
		Warning string          `json:"warning"`
		Problem *Problem        `json:"problem"`
	}]](ctx, c, request)
	if err != nil {
		return nil, err
	}
	if len(got.Items) != len(batch) {
		return nil, errors.New("the server's response does not have an entry for each task")
	}
	out := make([]store.CreatedTask, len(batch))
	for i, item := range got.Items {
		out[i] = store.CreatedTask{TaskID: item.TaskID, Existed: item.Existed, Warning: item.Warning}
		if item.Problem != nil {
			out[i].Err = item.Problem
		} else if out[i].RunID, err = protocol.ParseRunID(item.RunID); err != nil {
			return nil, err
		}
	}
	return out, nil
}
