package worker

import (
	"encoding/json"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/engine"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// The engine asks these questions when a deploy has changed the code under a run.

// RecordedRequest returns the stored request of one of the run's operations, or the input of the child that id names.
func (e *execution) RecordedRequest(id protocol.OperationID) (json.RawMessage, error) {
	s := e.session.Load()
	return dbquery.ReadRecordedRequest(s.ctx, s.worker.store, s.lease.Lease, id)
}

// LiveWriterShape returns the field paths of the type with which the previous run encoded this run's input when it
// continued as new. It returns nil unless another worker wrote that input and is still alive.
func (e *execution) LiveWriterShape() ([]string, error) {
	s := e.session.Load()
	return dbquery.ReadLiveWriterShape(s.ctx, s.worker.store, s.lease.Lease, s.worker.cfg.Name)
}

// BlocksOnRenamedCall implements engine.Backend.
func (*execution) BlocksOnRenamedCall() bool { return true }

// InputType implements engine.Backend.
func (e *execution) InputType(tool string) engine.InputType {
	return e.session.Load().worker.rules.InputType(tool)
}

// IsLastAttempt implements engine.Backend.
func (e *execution) IsLastAttempt() bool { return e.session.Load().isLastAttempt() }

// isLastAttempt reports whether the run has no attempt left after this one. If the query fails, it returns true to be
// safe: the caller may then block the run rather than risk failing it, and a blocked run is tried again later.
func (s *session) isLastAttempt() bool {
	last, err := dbquery.IsLastAttempt(s.ctx, s.worker.store, s.lease.Lease)
	return last || err != nil
}

// FailureMayUndo implements engine.Backend.
func (e *execution) FailureMayUndo() bool {
	// A call that is still in the buffer may have an undo too.
	return e.flush() == nil && e.session.Load().failureMayUndo()
}

// failureMayUndo reports whether the run's failure could start an undo. If the query fails, it returns true, so that the run is
// blocked and its next execution asks again.
func (s *session) failureMayUndo() bool {
	undoes, err := dbquery.FailureMayUndo(s.ctx, s.worker.store, s.lease.Lease)
	return undoes || err != nil
}
