package worker

import (
	"context"
	"fmt"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// runRead is one asynchronous query for the states of several runs. Runs that were acquired
// together are read together.
type runRead struct {
	done   chan struct{} // closed when states and err are set
	states map[protocol.RunID]*store.RunState
	err    error
}

// startRead starts to read runs. It first loads the fleet's rules, so that no workflow code runs
// before the worker knows which fields are secret.
func (w *Worker) startRead(ctx context.Context, runs []store.Acquired) *runRead {
	r := &runRead{done: make(chan struct{})}
	go func() {
		defer close(r.done)
		call, cancel := context.WithTimeout(ctx, w.cfg.LeaseTTL)
		defer cancel()
		r.err = w.rules.Load(call)
		if r.err == nil {
			r.states, r.err = w.store.ReadRuns(call, runs)
		}
	}()
	return r
}

// get waits for the state of one run. The error wraps ErrLeaseLost if the lease had ended.
func (r *runRead) get(ctx context.Context, lease protocol.Lease) (*store.RunState, error) {
	select {
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	case <-r.done:
	}
	if r.err != nil {
		return nil, r.err
	}
	state, ok := r.states[lease.RunID]
	if !ok {
		return nil, fmt.Errorf("read %s: %w", lease, protocol.ErrLeaseLost)
	}
	return state, nil
}

// readRun reads the session's run, and retries while the lease lasts.
func (s *session) readRun() (*store.RunState, error) {
	read := s.journal.prefetch
	s.journal.prefetch = nil // it holds the states of all runs of one acquisition
	for try := 1; ; try++ {
		if read == nil {
			read = s.worker.startRead(s.ctx, []store.Acquired{{Lease: s.lease.Lease, Budget: s.acquired.Budget}})
		}
		state, err := read.get(s.ctx, s.lease.Lease)
		switch {
		case err == nil:
			return state, nil
		case s.ctx.Err() != nil:
			return nil, context.Cause(s.ctx)
		case s.acquired.Budget.Err() != nil:
			return nil, s.acquired.Budget.Err()
		case isLeaseLost(err):
			s.log.Warn("read of a run refused", "revision", s.journal.revision(), "reason", reasonOf(err), "error", err)
			return nil, err
		}
		s.log.WarnContext(s.ctx, "failed to read run", "error", err)
		s.backOff(try)
		read = nil
	}
}
