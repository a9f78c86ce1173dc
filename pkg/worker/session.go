package worker

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tracing"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// errParked ends the session of a run that was parked.
var errParked = errors.New("run is parked")

// session is a worker's ownership of one run, from the acquisition of a lease to its end.
//
// Two goroutines take turns to change a session: the workflow's goroutine while the workflow code runs, and the
// session's goroutine before and afterwards. The heartbeat runs concurrently with both, and uses only fields that are
// constant or synchronized.
type session struct {
	// unsealedTool is set to a tool whose request could not be encrypted as the rules in force require. The session
	// then registers no call.
	unsealedTool atomic.Pointer[string]

	worker   *Worker
	acquired store.Acquired
	log      *slog.Logger
	span     *tracing.Span // nil if the run is not traced
	step     atomic.Pointer[runningStep]

	// These are set before the session starts. borrows means that the session uses the slot of a run that is waiting for a
	// model. refused means that the run is not executed, because the worker has no memory for it (see memoryUse.admit).
	borrows, refused bool
	admittedSize     int64

	// traced is Worker.alive with the span.
	traced context.Context
	// ctx represents the lease. It ends when the lease is lost or cannot be confirmed, the run is
	// parked or overdue, or the drain times out. Its cause says which.
	ctx  context.Context
	stop context.CancelCauseFunc // call cancel instead, which also stops the workflow code
	done chan struct{}           // closed when the session has freed its slot

	lease    heldLease
	journal  journalState
	clock    runClock
	code     executionSlot
	lastPlan plannedCalls
}

// newSession returns the session of a run. began is the start of the call that acquired it.
func newSession(w *Worker, log *slog.Logger, a store.Acquired, began protocol.Instant) *session {
	s := &session{
		worker: w, acquired: a, log: log, done: make(chan struct{}),
		lease: heldLease{Lease: a.Lease, requestedAt: began, trust: protocol.NewTrust(w.cfg.TrustMargin)},
		code:  executionSlot{suspended: make(chan struct{})},
	}
	s.lease.trust.Extend(began, w.cfg.LeaseTTL)
	s.journal.setRevision(a.Revision)
	s.traced, s.span = w.cfg.Tracer.Execution(w.alive, tracing.Execution{
		Lease: a.Lease, TaskID: a.TaskID, Workflow: a.Workflow, Attempt: a.Attempt,
	})
	if a.Takeover {
		s.span.TakenOver(a.SinceExpiry)
	}
	s.ctx, s.stop = context.WithCancelCause(s.traced)
	return s
}

// run executes the workflow while it renews the lease, and then writes the outcome.
func (s *session) run() {
	s.worker.renewer.add(s.lease.Lease, s.lease.trust)
	heartbeatDone, executed := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(heartbeatDone)
		s.heartbeat()
		s.awaitStop(executed)
	}()
	out := s.execute()
	close(executed)
	s.clock.stopDeadline()
	err := s.finish(out)
	s.cancel(nil)
	<-heartbeatDone
	s.worker.renewer.remove(s.lease.Lease)
	if err != nil {
		s.releaseOrAbandon(err)
	}
	s.span.End()
}

// cancel ends the session and the context of its workflow code.
func (s *session) cancel(cause error) {
	s.code.mu.Lock()
	defer s.code.mu.Unlock()
	s.stop(cause)
	if s.code.current != nil {
		s.code.current.cancel(context.Cause(s.ctx))
	}
}

// isStopping reports whether the session has ended or the worker is draining.
func (s *session) isStopping() bool { return s.ctx.Err() != nil || s.worker.draining.Err() != nil }

// stopCause returns the error of an interrupted wait. The end of the session and the drain take
// precedence over the end of ctx.
func (s *session) stopCause(ctx context.Context) error {
	switch {
	case s.ctx.Err() != nil:
		return &workflow.Stopped{Cause: context.Cause(s.ctx)}
	case s.worker.draining.Err() != nil:
		return &workflow.Stopped{Cause: errDrained}
	}
	return context.Cause(ctx)
}

// backOff sleeps after a failed try. It returns early if the session ends.
func (s *session) backOff(try int) {
	loops.Sleep(s.ctx, backoff.Delay(25*time.Millisecond, time.Second, try))
}
