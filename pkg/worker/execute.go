package worker

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/hosted/hosting"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// executionSlot connects a session to the workflow code that runs under its lease.
type executionSlot struct {
	// resumable is the run's cached execution, if it has one. It is nil once the session has started.
	resumable *cached
	// decided is set if the session runs no workflow code, and only records this error of an earlier execution. See decideParked.
	decided error
	// lastBlock is that of the execution whose outcome the session records.
	lastBlock parkRecord
	// suspended is closed when the execution has moved to the cache.
	suspended chan struct{}

	mu sync.Mutex // guards current, and orders its changes with the cancellation of the session
	// current is nil before the code starts, and after it has returned or moved to the cache.
	// Invariant: if the session has ended, current is nil or cancelled.
	current *execution
}

// attach makes e the current execution, which is cancelled when the session ends. A nil e only detaches the previous
// execution. attach reports whether the session is still live. A true result guarantees that this session has not
// cancelled the detached execution, and never will.
func (s *session) attach(e *execution) bool {
	s.code.mu.Lock()
	defer s.code.mu.Unlock()
	s.code.current = e
	if e != nil && s.ctx.Err() != nil {
		e.cancel(context.Cause(s.ctx))
	}
	return s.ctx.Err() == nil
}

func (c *executionSlot) attached() *execution {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.current
}

// execute returns when the workflow code has returned or has moved to the cache.
func (s *session) execute() workflow.Outcome {
	if s.code.decided != nil {
		return workflow.Outcome{Kind: workflow.Over, Err: s.code.decided}
	}
	for {
		out := s.executeOnce()
		switch {
		case out.Kind == workflow.Over && errors.Is(out.Err, errBufferRefused) && !s.journal.bufferRefused:
			s.journal.bufferRefused = true
		case out.Kind == workflow.Over && errors.Is(out.Err, hosting.ErrReplay):
		default:
			return out
		}
	}
}

func (s *session) executeOnce() workflow.Outcome {
	e, err := s.resumeOrStart()
	if err != nil {
		return workflow.Outcome{Kind: workflow.Over, Err: err}
	}
	select {
	case <-e.finished:
	case <-s.code.suspended:
	}
	// Once suspended, the execution may have finished in a later session. That outcome is not ours.
	select {
	case <-s.code.suspended:
		return workflow.Outcome{Kind: workflow.Over, Err: errParked}
	default:
		s.attach(nil)
		s.code.lastBlock = e.lastBlock
		return e.outcome
	}
}

// resumeOrStart continues the run's cached execution, or reads the run and starts a new one.
func (s *session) resumeOrStart() (*execution, error) {
	if entry := s.code.resumable; entry != nil {
		s.code.resumable = nil
		s.acquired.Budget = entry.budget
		s.begin(entry.clock.dbNow(), entry.clock.createdAt)
		if entry.resumeIn(s) {
			return entry.execution, nil
		}
	}
	if s.refused {
		s.log.Info("run waits for memory", "limit_bytes", s.worker.cfg.ActiveBytes)
		return nil, errNoMemory
	}
	if s.worker.draining.Err() != nil {
		return nil, errDrained
	}
	state, err := s.readRun()
	if err != nil {
		return nil, err
	}
	s.journal.setRevision(state.Revision)
	s.journal.lastPark = lastPark(state.Journal)
	s.begin(state.ReadAt, time.Now().Add(state.CreatedAt.Sub(state.ReadAt)))
	from := stateOf(state)
	// The logger has no lease attributes, because an execution can outlive its session.
	from.Logger = s.worker.log
	from.IntentKeys = s.worker.intents.keys
	return startExecution(s, from, lastBlock(state.Journal)), nil
}

// begin starts the session's clock, and links its span to the trace in which the task was
// created. The link costs a query, so only sampled runs get it.
func (s *session) begin(dbNow, createdAt time.Time) {
	s.clock.start(dbNow, createdAt, s.acquired.Deadline, func() { s.cancel(protocol.ErrDeadline) })
	if !s.span.Sampled() {
		return
	}
	parent, err := s.worker.store.ReadTraceParent(s.ctx, s.lease.Lease)
	if err != nil {
		s.log.DebugContext(s.ctx, "failed to read the task's trace context", "error", err)
		return
	}
	s.span.Link(parent)
}
