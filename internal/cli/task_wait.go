package cli

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/pkg/client"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// awaitedTask is the output of `task create --wait`. Status is empty if it was never read.
type awaitedTask struct {
	createdTask

	Status  protocol.RunStatus `json:"status,omitempty"`
	Result  json.RawMessage    `json:"result,omitempty"`
	Failure json.RawMessage    `json:"failure,omitempty"`
	Purged  bool               `json:"purged,omitempty"`

	FailureCode store.FailureCode `json:"failure_code,omitempty"`
	Masked      string            `json:"masked,omitempty"`
}

// awaitTasks waits for tasks and prints their results. If the wait ends early, it prints what it knows.
func (e *env) awaitTasks(ctx context.Context, st ledger, created []createdTask, timeout time.Duration) error {
	if timeout > 0 {
		var stop context.CancelFunc
		ctx, stop = context.WithTimeoutCause(ctx, timeout, fmt.Errorf("%w after --timeout %s", errRunLive, timeout))
		defer stop()
	}
	tasks := make([]awaitedTask, len(created))
	for i, c := range created {
		tasks[i].createdTask = c
	}
	var errs []error
	status := newProgress(e.Err)
	results := &causeReporter{ledger: st, printer: causePrinter{env: e}, status: status, began: time.Now()}
	for i := range tasks {
		t := &tasks[i]
		status.show("Waiting for task %d of %d", i+1, len(tasks))
		r, err := client.WaitFinished(ctx, results, t.TaskID)
		if r.Status != "" {
			t.RunID, t.Status, t.Result, t.Failure, t.Purged = r.RunID, r.Status, r.Result, r.Failure, r.Purged
			t.FailureCode, t.Masked = r.FailureCode, r.Masked
		}
		if err != nil {
			if ctx.Err() != nil {
				err = context.Cause(ctx)
			}
			errs = append(errs, fmt.Errorf("stopped waiting for task %q: %w; repeat the command to wait again", t.TaskID, err))
			break
		}
		if t.Status == protocol.RunFailed {
			errs = append(errs, fmt.Errorf("task %q: %w: %s", t.TaskID, errRunFailed, cmp.Or(string(t.Failure), "the cause is purged")))
		}
		if t.Status == protocol.RunCancelled {
			errs = append(errs, fmt.Errorf("task %q: %w", t.TaskID, errRunCancelled))
		}
	}
	status.clear()
	return errors.Join(append(errs, e.printAwaited(tasks))...)
}

func (e *env) printAwaited(tasks []awaitedTask) error {
	if len(tasks) == 1 && e.output == "" {
		if tasks[0].Masked != "" {
			e.say("The outcome is masked: %s.", tasks[0].Masked)
		}
		if tasks[0].Status != protocol.RunSucceeded {
			return nil
		}
		if tasks[0].Purged {
			e.say("Task %q succeeded earlier. Its result is purged.", tasks[0].TaskID)
			return nil
		}
		return e.printJSON(tasks[0].Result)
	}
	rows := make([][]string, len(tasks))
	for i, t := range tasks {
		var result bytes.Buffer
		_ = json.Compact(&result, t.Result) // without a result, the cell stays empty
		rows[i] = []string{string(t.TaskID), t.RunID.String(), string(t.Status), result.String()}
	}
	return e.print(tasks, []string{"task", "run", "status", "result"}, rows)
}
