package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// runFinder is the part of a ledger or a store that resolves an id to a run.
type runFinder interface {
	GetRun(ctx context.Context, id protocol.RunID) (store.RunView, error)
	GetTask(ctx context.Context, id protocol.TaskID) (store.TaskView, error)
}

// findRun returns the run with the given id, or else the latest run of the task with that id.
func findRun(ctx context.Context, l runFinder, id string) (run store.RunView, byTask bool, err error) {
	if id == "" {
		return run, false, usageError{errors.New("the run or task id is empty")}
	}
	if runID, err := protocol.ParseRunID(id); err == nil {
		// A task id may be a UUID too.
		if run, err := l.GetRun(ctx, runID); !errors.Is(err, protocol.ErrNotFound) {
			return run, false, err
		}
	}
	task, err := l.GetTask(ctx, protocol.TaskID(id))
	if errors.Is(err, protocol.ErrNotFound) {
		err = fmt.Errorf("run or task %q: %w", id, protocol.ErrNotFound)
	}
	if task.PurgedAt != nil {
		err = fmt.Errorf("runs of task %q: %w: the task was purged at %s", id, protocol.ErrNotFound, stampOf(task.PurgedAt))
	}
	if err == nil {
		run, err = l.GetRun(ctx, task.ActiveRunID)
	}
	return run, true, err
}

// resolveRun returns the id of the run that findRun finds.
func resolveRun(ctx context.Context, l runFinder, id string) (protocol.RunID, error) {
	run, _, err := findRun(ctx, l, id)
	return run.RunID, err
}
