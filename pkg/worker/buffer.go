package worker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/pkg/internal/batch"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// errBufferRefused ends an execution if the database refuses a buffered journal entry. The workflow code has already continued
// past that entry's step. The session therefore replays the run without a buffer, so that the step itself gets the error.
var errBufferRefused = errors.New("buffered entries were refused")

// sharedEntries is the number of buffered entries from which they are always written in one transaction. See commitBuffered.
const sharedEntries = 16

// writeBuffer batches the consecutive journal entries of a fan-out: starts of calls or children, and results of children. The
// first entry of a series is written at once. The others are written when the buffer is full, after batch.ShortDelay, and
// before the execution writes anything else, waits, runs a local step or ends.
//
// A buffered entry has no effect until it is written. Losing the buffer is therefore the same as a crash before its first
// entry.
type writeBuffer struct {
	disabled bool
	// inSeries is set if the execution's last write or wait was a call of Buffer. Only the workflow's
	// goroutine uses it.
	inSeries bool

	mu     sync.Mutex // guards the fields below, and is held while they are written
	writes []store.Write
	bytes  int
	timer  *time.Timer
	// err is the *workflow.Stopped of a failed flush. The execution writes nothing after it.
	err error
}

// Buffer is like Commit, but may return before the record is written. Package workflow calls it for
// the start of a call or child, and for a child's result.
func (e *execution) Buffer(ctx context.Context, rec workflow.Record) error {
	s, b := e.session.Load(), &e.buffer
	if !b.inSeries || !s.canBuffer(rec.Intents) {
		err := e.Commit(ctx, rec)
		b.inSeries = !b.disabled
		return err
	}
	e.holdRecord(rec)
	size := len(rec.Payload)
	for _, in := range rec.Intents {
		size += len(in.Body)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.writes) == batch.MaxItems || b.bytes+size > batch.MaxBytes {
		e.flushLocked()
	}
	if b.err != nil {
		return b.err
	}
	if len(b.writes) == 0 {
		// The work must begin even if the code now computes or blocks. b.err keeps the error.
		b.timer = time.AfterFunc(batch.ShortDelay, func() { _ = e.flush() })
	}
	b.writes, b.bytes = append(b.writes, s.writeOf(rec)), b.bytes+size
	return nil
}

// canBuffer reports whether the calls may be buffered. They must pass the checks that Commit makes. Their tools must have
// neither intent_key nor once_within, for which the database must compare each call with earlier calls.
func (s *session) canBuffer(intents []workflow.Intent) bool {
	_, missing := s.missingTool(intents)
	return !missing && !slices.ContainsFunc(intents, func(in workflow.Intent) bool {
		tool := s.worker.tool(s.ctx, in.Tool).Capabilities
		return tool.IntentKey != "" || tool.OnceWithinMS > 0 || checkKeys(in, tool) != nil
	})
}

// Flush writes the buffered records and ends their series. An error is a *workflow.Stopped.
func (e *execution) Flush() error {
	e.buffer.inSeries = false
	return e.flush()
}

func (e *execution) flush() error {
	e.buffer.mu.Lock()
	defer e.buffer.mu.Unlock()
	e.flushLocked()
	return e.buffer.err
}

func (e *execution) flushLocked() {
	b := &e.buffer
	if len(b.writes) == 0 {
		return
	}
	b.timer.Stop()
	b.err = e.session.Load().commitBuffered(b.writes)
	b.writes, b.bytes = nil, 0
	if b.err != nil && !isStop(b.err) {
		cause := fmt.Errorf("%w: %w", errBufferRefused, b.err)
		b.err = &workflow.Stopped{Cause: cause}
		e.cancel(cause)
	}
}

// commitBuffered writes entries in order, normally in one transaction. It writes them one at a time if there are fewer
// entries than both sharedEntries and the slots in use. The reason is that a single entry can be batched with the
// writes of other sessions, whereas a write of several needs its own transaction.
func (s *session) commitBuffered(writes []store.Write) error {
	size := len(writes)
	if size < min(s.worker.inUse(), sharedEntries) {
		size = 1
	}
	for entries := range slices.Chunk(writes, size) {
		w := entries[0]
		w.Following = entries[1:]
		if _, err := s.commit(s.ctx, w); err != nil {
			return err
		}
	}
	for _, w := range writes {
		for _, op := range w.Operations {
			s.lastPlan = plannedCalls{tool: op.Tool} // count stays 0, so the next wait polls at once: a call may have ended already
		}
	}
	return nil
}
