package store

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/pkg/internal/batch"
	"github.com/leasehold/leasehold/pkg/protocol"
)

const (
	// maxGroupedTasks and maxGroupedBytes are the largest CreateTasks call that joins a batch.
	maxGroupedTasks = 16
	maxGroupedBytes = 128 << 10
	// groupLockTimeout limits how long a batch waits for a task id that another transaction has
	// inserted.
	groupLockTimeout = 20 * time.Millisecond
	// groupOverlap is how long a new batch waits for the previous one to finish. After that, both run at once.
	groupOverlap = 50 * time.Millisecond
)

// creation is one CreateTasks call in the batcher, with its outcome.
type creation struct {
	actor string
	tasks []taskRow
	size  int

	rows []createdRow
	err  error
	// retryAlone is set if the whole batch was rolled back, possibly because of another caller's tasks. The call is then
	// repeated in a transaction of its own.
	retryAlone bool
}

// newCreationBatcher lets concurrent CreateTasks calls of one actor share a transaction.
func (s *Store) newCreationBatcher(overlap time.Duration) *batch.Batcher[*creation] {
	return batch.New(batch.Config[*creation]{
		Flush:     s.flushCreations,
		Size:      func(c *creation) (items, bytes int) { return len(c.tasks), c.size },
		Partition: func(c *creation) string { return c.actor },
		Overlap:   overlap,
		Linger:    true,
	})
}

// createBatched returns one row for each task, in order.
func (s *Store) createBatched(ctx context.Context, actor string, tasks []taskRow) ([]createdRow, error) {
	c := &creation{actor: actor, tasks: tasks}
	for i := range tasks {
		c.size += tasks[i].size()
	}
	if len(tasks) <= maxGroupedTasks && c.size <= maxGroupedBytes {
		switch err := s.creations.Do(ctx, c); {
		case err != nil && !errors.Is(err, batch.ErrClosed):
			return nil, fmt.Errorf("create tasks: %w", err)
		case err == nil && !c.retryAlone:
			return c.rows, c.err
		}
	}
	return s.insertTasks(ctx, actor, tasks, 0)
}

func (s *Store) flushCreations(ctx context.Context, group []*creation, shared bool) {
	if c := group[0]; !shared {
		c.rows, c.err = s.insertTasks(ctx, c.actor, c.tasks, 0)
		return
	}
	var tasks []taskRow
	for _, c := range group {
		tasks = append(tasks, c.tasks...)
	}
	rows, err := s.insertTasks(ctx, group[0].actor, tasks, groupLockTimeout)
	for _, c := range group {
		if err == nil {
			c.rows, rows = rows[:len(c.tasks)], rows[len(c.tasks):]
		}
		c.err, c.retryAlone = err, err != nil && !isUnknown(err) && !errors.Is(err, protocol.ErrGateClosed)
	}
}
