package worker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// eventStore is the part of *store.Store that signals and children need. The released Store
// interface cannot gain methods.
type eventStore interface {
	ReadEvents(ctx context.Context, lease protocol.Lease, names []string) ([]protocol.Event, error)
	RelayChildUpdates(ctx context.Context) error
}

// Await is workflow.EventBackend's, for one session.
func (s *session) Await(ctx context.Context, w workflow.Awaited) (ops []workflow.Operation, events []protocol.Event, err error) {
	parkAt, total := time.Now().Add(s.cfg.ParkAfter), len(w.Operations)+len(w.Events)
	if len(w.Events) == 0 {
		parkAt = time.Now().Add(longWait * s.cfg.ParkAfter)
	}
	for try := 1; ; try++ {
		newOps, newEvents, err := s.readArrivals(&w)
		ops, events = append(ops, newOps...), append(events, newEvents...)
		arrived := len(ops) + len(events)
		switch {
		case s.ctx.Err() != nil || s.draining.Err() != nil:
			return nil, nil, s.stopped(ctx)
		case errors.Is(err, errors.ErrUnsupported):
			return nil, nil, err
		case err != nil:
			s.log.WarnContext(ctx, "awaited events not read", "error", err)
			s.pause(try)
		case ctx.Err() != nil || arrived > 0 && (w.Any || arrived == total):
			return ops, events, nil
		case s.lingers(ctx, w, parkAt):
			sleep(ctx, backoff.Delay(10*time.Millisecond, 250*time.Millisecond, try))
		default:
			rec := parkRecord{Events: w.Events, Any: w.Any, Questions: w.Questions}
			if err := s.park(ctx, store.Wait{Operations: w.Operations}, rec, nil); err != nil {
				return nil, nil, err
			}
		}
	}
}

// lingers reports whether to keep waiting in memory, which saves a replay. Calls and children often
// end soon, but a child may need this slot, and a signal may take days.
func (s *session) lingers(ctx context.Context, w workflow.Awaited, parkAt time.Time) bool {
	if len(w.Questions) > 0 || time.Now().After(parkAt) || s.freeSlots() == 0 {
		return false
	}
	deadline, bounded := ctx.Deadline()
	return bounded && deadline.Before(parkAt) || len(w.Operations) > 0 ||
		slices.ContainsFunc(w.Events, func(name string) bool { return protocol.TaskID(name).IsChild() })
}

// readArrivals returns the operations and events that have arrived, and removes them from w.
func (s *session) readArrivals(w *workflow.Awaited) (_ []workflow.Operation, events []protocol.Event, err error) {
	ctx, cancel := context.WithTimeout(s.ctx, s.cfg.LeaseTTL)
	defer cancel()
	var ops []store.Operation
	if len(w.Operations) > 0 {
		if ops, err = s.store.ReadOperations(ctx, []protocol.Lease{s.lease}, w.Operations); err != nil {
			return nil, nil, err
		}
	}
	if len(w.Events) > 0 {
		st, ok := s.store.(eventStore)
		if !ok {
			return nil, nil, fmt.Errorf("the worker's store has no ReadEvents and RelayChildUpdates: %w", errors.ErrUnsupported)
		}
		if events, err = st.ReadEvents(ctx, s.lease, w.Events); err != nil {
			return nil, nil, err
		}
	}
	w.Operations = without(w.Operations, ops, func(op store.Operation) protocol.OperationID { return op.ID })
	w.Events = without(w.Events, events, func(e protocol.Event) string { return e.Name })
	return operationsOf(ops), events, nil
}

func without[K comparable, V any](keys []K, values []V, key func(V) K) []K {
	drop := make(map[K]bool, len(values))
	for _, v := range values {
		drop[key(v)] = true
	}
	return slices.DeleteFunc(slices.Clone(keys), func(k K) bool { return drop[k] })
}

// relay passes child updates on as soon as a session may have written one. The sweep is the fallback.
func (w *Worker) relay(ctx context.Context) {
	st, ok := w.store.(eventStore)
	for ok {
		select {
		case <-ctx.Done():
			return
		case <-w.childUpdates:
		}
		if err := st.RelayChildUpdates(ctx); err != nil && ctx.Err() == nil {
			w.log.WarnContext(ctx, "child updates not relayed", "error", err)
		}
		sleep(ctx, 10*time.Millisecond) // children that end together share the next call
	}
}
