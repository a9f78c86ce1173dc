package store

import (
	"context"
	"slices"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// notifySignal tells workers that a run has a new signal. The run may be back in the queue, or
// its worker may be waiting in memory.
func (s *Store) notifySignal(run protocol.RunID) {
	s.notifier.send(ChannelRuns)
	s.notifier.sendEvents(run.String())
}

const deliverSignalsSQL = `SELECT leasehold.deliver_signals()`

// deliverSignals delivers one batch of the signals that applications have committed.
func (s *Store) deliverSignals(ctx context.Context) error {
	runs, err := query(ctx, s, s.shrinking(retried("deliver signals", deliverSignalsSQL)), pgx.RowTo[uuid.UUID])
	for _, run := range runs {
		s.notifySignal(protocol.RunID(run))
	}
	return err
}

const deliverSignalsToSQL = `SELECT leasehold.deliver_signals_to($1)`

// deliverSignalsTo turns the signals that applications have committed for run into events. Call it before reading the
// events with these names. Otherwise a wait could time out although its signal was committed before the deadline.
// deliverSignalsTo does nothing if all names are ids of child tasks.
func (s *Store) deliverSignalsTo(ctx context.Context, run protocol.RunID, names []string) error {
	if !slices.ContainsFunc(names, func(name string) bool { return !protocol.TaskID(name).IsChild() }) {
		return nil
	}
	delivered, err := query(ctx, s, retried("deliver signals to run "+run.String(), deliverSignalsToSQL, uuid.UUID(run)), pgx.RowTo[bool])
	if err == nil && delivered[0] {
		s.notifySignal(run)
	}
	return err
}
