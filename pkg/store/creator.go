package store

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

const (
	// maxGroupedTasks and maxGroupedBytes are the largest CreateTasks call that is grouped.
	// A shared call is limited by maxItems and maxBytes.
	maxGroupedTasks = 16
	maxGroupedBytes = 128 << 10
	// groupLockTimeout limits how long a shared call waits for a task id that another
	// transaction has inserted.
	groupLockTimeout = 20 * time.Millisecond
	// groupPatience is how long a call can hold up the next one.
	groupPatience = 50 * time.Millisecond
)

// creator lets concurrent CreateTasks calls of one actor share a database call. A call that finds
// no other in progress is sent at once. Those that arrive meanwhile form the next group.
type creator struct {
	insert   func(ctx context.Context, actor string, tasks []taskRow, lockTimeout time.Duration) ([]createdRow, error)
	patience time.Duration

	mu sync.Mutex // guards waiting and closed
	// waiting has an entry, which may be empty, for each actor with a call in progress.
	waiting map[string][]*creation
	closed  bool
	work    sync.WaitGroup // counts the entries of waiting and the shared calls
}

// creation is one CreateTasks call that waits for its group.
type creation struct {
	tasks []taskRow
	size  int
	done  chan struct{} // closed when the fields below are set

	rows []createdRow
	err  error
	// alone is set if the shared call wrote nothing, and another member may be the cause.
	alone bool
}

func newCreator(s *Store) *creator {
	return &creator{insert: s.insertTasks, patience: groupPatience, waiting: make(map[string][]*creation)}
}

// create returns one row for each task, in order.
func (c *creator) create(ctx context.Context, actor string, tasks []taskRow) ([]createdRow, error) {
	size := 0
	for i := range tasks {
		size += tasks[i].size()
	}
	c.mu.Lock()
	if c.closed || len(tasks) > maxGroupedTasks || size > maxGroupedBytes {
		c.mu.Unlock()
		return c.insert(ctx, actor, tasks, 0)
	}
	others, busy := c.waiting[actor]
	if !busy {
		c.waiting[actor] = nil
		c.work.Add(1)
		c.mu.Unlock()
		defer c.holdTurn(actor)()
		return c.insert(ctx, actor, tasks, 0)
	}
	own := &creation{tasks: tasks, size: size, done: make(chan struct{})}
	c.waiting[actor] = append(others, own)
	c.mu.Unlock()

	select {
	case <-own.done:
		if own.alone {
			return c.insert(ctx, actor, tasks, 0)
		}
		return own.rows, own.err
	case <-ctx.Done():
		if c.withdraw(actor, own) {
			return nil, fmt.Errorf("create tasks: not sent: %w", context.Cause(ctx))
		}
		return nil, fmt.Errorf("create tasks: %w: %w", protocol.ErrOutcomeUnknown, context.Cause(ctx))
	}
}

// withdraw removes a creation from the waiting list. It reports false if it has been sent.
func (c *creator) withdraw(actor string, own *creation) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.Index(c.waiting[actor], own)
	if i >= 0 {
		c.waiting[actor] = slices.Delete(c.waiting[actor], i, i+1)
	}
	return i >= 0
}

// holdTurn delays the actor's next group until release is called, or at most for c.patience.
func (c *creator) holdTurn(actor string) (release func()) {
	pass := func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if len(c.waiting[actor]) > 0 {
			c.work.Go(func() { c.sendGroup(actor) })
			return
		}
		delete(c.waiting, actor)
		c.work.Done()
	}
	timer := time.AfterFunc(c.patience, pass)
	return func() {
		if timer.Stop() {
			pass()
		}
	}
}

func (c *creator) sendGroup(actor string) {
	// The callers of the previous group often have their next task ready. Let them join.
	for range 4 {
		runtime.Gosched()
	}
	group, tasks := c.nextGroup(actor)
	defer c.holdTurn(actor)()
	if len(group) == 0 {
		return
	}
	// No member's context may end the call for the others.
	rows, err := c.insert(context.Background(), actor, tasks, groupLockTimeout)
	for _, member := range group {
		if err == nil {
			member.rows, rows = rows[:len(member.tasks)], rows[len(member.tasks):]
		}
		member.err, member.alone = err, err != nil && !isUnknown(err) && !errors.Is(err, protocol.ErrGateClosed)
		close(member.done)
	}
}

// nextGroup takes as many waiting creations as fit in one call, in order of arrival.
func (c *creator) nextGroup(actor string) (group []*creation, tasks []taskRow) {
	c.mu.Lock()
	defer c.mu.Unlock()
	waiting, size := c.waiting[actor], 0
	for _, next := range waiting {
		if size += next.size; size > maxBytes || len(tasks)+len(next.tasks) > maxItems {
			break
		}
		group, tasks = append(group, next), append(tasks, next.tasks...)
	}
	clear(waiting[:len(group)])
	c.waiting[actor] = waiting[len(group):]
	return group, tasks
}

// close waits for the groups that have formed.
func (c *creator) close() {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.work.Wait()
}
