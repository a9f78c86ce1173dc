package worker

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tracing"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// errParked ends the execution of a run that was parked.
var errParked = errors.New("run is parked")

// session is one run in this worker, from its acquisition to the end of what
// this worker has to do with it. Its context is the lease: it ends when the
// lease is lost or cannot be confirmed, when the run was parked and when the
// drain runs out of time, with that as its cause.
type session struct {
	cfg      Config
	store    adaptedStore
	renewer  *renewer
	waiter   *waiter
	cache    *cache
	pressure *pressure
	wf       workflow.Workflow
	log      *slog.Logger
	// workflowLog has no lease attributes, because an execution can outlive its session.
	workflowLog *slog.Logger
	metrics     Metrics
	// These are the worker's.
	childUpdates chan<- struct{}
	intents      *intentRules
	freeSlots    func() int
	promises     map[string]json.RawMessage

	lease    protocol.Lease
	acquired store.Acquired
	// ahead reads the run together with those that were acquired with it.
	ahead *reading
	// resumable is the run's cached execution, which replaces that read.
	resumable *cached
	// execution is the workflow code while it runs under this lease.
	execution *execution
	mu        sync.Mutex // guards execution
	// suspended is closed when the execution has moved to the cache.
	suspended chan struct{}
	lastPlan  plannedCalls
	// began is when the call that acquired the lease began.
	began protocol.Instant
	trust *protocol.Trust

	ctx      context.Context
	stop     context.CancelCauseFunc // use cancel
	traced   context.Context         // life with the session's span
	life     context.Context         // the worker's; when it ends, nothing is written any more
	draining context.Context
	done     chan struct{} // closed when the session is over

	// revision is the run's revision as this session last knew it. It is
	// written by the session alone, and read for logs.
	revision atomic.Int64
	// ending is set while a write is under way that gives the lease up. A
	// renewal that is refused meanwhile says nothing: it may have come after
	// our own write.
	ending atomic.Bool
	// unsure is set when a write's outcome stayed unknown. A run in that state
	// is not handed back: its lease runs out.
	unsure bool
	// progressed is set with the first accepted write that is a step forward.
	progressed bool
	// advanced is set with the first write that resets the run's attempts.
	advanced bool
	// readAt is the database's clock when the run was read, and lastPark its park before that.
	readAt   time.Time
	lastPark parkRecord
	// readLocally is readAt on this machine's clock.
	readLocally time.Time
	deadline    *time.Timer // nil if the run has none

	span *tracing.Span // nil: this run is not traced
	// born is when the run was created, on this machine's clock.
	born time.Time
}

func newSession(w *Worker, life, draining context.Context, log *slog.Logger, a store.Acquired, began protocol.Instant) *session {
	s := &session{
		cfg: w.cfg, store: w.store, renewer: w.renewer, waiter: w.waiter, cache: w.cache, pressure: w.pressure,
		wf: w.workflows[a.Workflow], log: log, workflowLog: w.log, metrics: w.metrics, promises: w.promises,
		lease: a.Lease, acquired: a, began: began,
		trust: protocol.NewTrust(w.cfg.TrustMargin),
		life:  life, draining: draining,
		done: make(chan struct{}), suspended: make(chan struct{}), childUpdates: w.childUpdates,
		intents:   w.intents,
		freeSlots: func() int { free, _ := w.capacity(); return free },
	}
	s.trust.Extend(began, w.cfg.LeaseTTL)
	s.revision.Store(int64(a.Revision))
	ctx, span := w.cfg.Tracer.Execution(life, tracing.Execution{
		Lease: a.Lease, TaskID: a.TaskID, Workflow: a.Workflow, Attempt: a.Attempt,
	})
	s.span, s.traced = span, ctx
	if a.Takeover {
		s.span.TakenOver(a.SinceExpiry)
	}
	s.ctx, s.stop = context.WithCancelCause(ctx)
	return s
}

// run executes the run and writes what it comes to.
// stuck is told +1 when its code ignores a cancellation, and -1 when that code returns.
func (s *session) run(stuck func(int)) {
	s.renewer.add(s.lease, s.trust)
	beat, executed := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(beat)
		s.heartbeat()
		s.awaitStop(executed, stuck)
	}()
	out := s.execute()
	if close(executed); s.deadline != nil {
		s.deadline.Stop()
	}
	err := s.finish(out)
	s.cancel(nil)
	<-beat
	s.renewer.remove(s.lease)
	if err != nil {
		s.over(err)
	}
	s.span.End()
}

// link has the span name what the task was created in. It costs a round trip, and
// only where the run is traced.
func (s *session) link() {
	if !s.span.Sampled() {
		return
	}
	parent, err := s.store.ReadTraceParent(s.ctx, s.lease)
	if err != nil {
		s.log.DebugContext(s.ctx, "failed to read the task's trace context", "error", err)
		return
	}
	s.span.Link(parent)
}

// read reads the run, as often as it takes while the lease lasts.
func (s *session) read() (*store.RunState, error) {
	from := s.ahead
	s.ahead = nil // it holds the states of all runs of one acquisition
	for try := 1; ; try++ {
		if from == nil {
			from = read(s.ctx, s.store, []store.Acquired{{Lease: s.lease, Budget: s.acquired.Budget}}, s.cfg.LeaseTTL)
		}
		state, err := from.of(s.ctx, s.lease)
		switch {
		case err == nil:
			return state, nil
		case s.ctx.Err() != nil:
			return nil, context.Cause(s.ctx)
		case s.acquired.Budget.Err() != nil:
			return nil, s.acquired.Budget.Err()
		case definite(err):
			s.log.Warn("read of a run refused", "revision", s.revision.Load(), "reason", reasonOf(err), "error", err)
			return nil, err
		}
		s.log.WarnContext(s.ctx, "failed to read run", "error", err)
		s.pause(try)
		from = nil
	}
}

// heartbeat keeps the lease until the session's context ends, and ends it if
// the lease is over.
func (s *session) heartbeat() {
	err := protocol.Heartbeat(s.ctx, s.cancel, protocol.HeartbeatConfig{
		LeaseTiming: s.cfg.timing(),
		Trust:       s.trust,
		Renew: func(ctx context.Context) error {
			return s.renewed(s.renewer.renew(ctx, s.lease))
		},
		Confirm: func(ctx context.Context) error {
			began := time.Now()
			err := s.store.ConfirmLease(ctx, s.lease, s.cfg.LeaseTTL)
			if err == nil || errors.Is(err, protocol.ErrBusy) || definite(err) {
				s.metrics.LockWait(time.Since(began)) // this call waits for the row that a batch skipped
			}
			return s.renewed(err)
		},
	})
	if err != nil {
		s.log.Warn("execution cancelled", "revision", s.revision.Load(), "error", err)
	}
}

// renewed looks at the answer to one renewal.
func (s *session) renewed(err error) error {
	switch {
	case err == nil:
		s.metrics.LeaseRenewed("success")
		return nil
	case s.ctx.Err() != nil:
		return err
	case definite(err) && s.ending.Load():
		return errors.New("renewal refused while the lease is being given up")
	case definite(err):
		s.metrics.LeaseRenewed("lost")
		s.span.Refused(reasonOf(err))
		s.log.Warn("lease renewal refused", "revision", s.revision.Load(), "reason", reasonOf(err), "error", err)
		return err
	default:
		s.metrics.LeaseRenewed("unknown")
		s.log.WarnContext(s.ctx, "lease renewal is unconfirmed", "revision", s.revision.Load(), "error", err)
		return err
	}
}

// pause waits before the next try of something, for as long as the lease lasts.
func (s *session) pause(try int) {
	sleep(s.ctx, backoff.Delay(25*time.Millisecond, time.Second, try))
}

// definite reports whether err says that the lease is over for good.
func definite(err error) bool {
	return errors.Is(err, protocol.ErrLeaseLost) || errors.Is(err, protocol.ErrTerminal) || errors.Is(err, protocol.ErrNotFound)
}
