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

// IsLastAttempt reports whether the run has no attempt left after this one. If the query fails, it returns true to be
// safe: the caller may then block the run rather than risk failing it, and a blocked run is tried again later.
func (e *execution) IsLastAttempt() bool {
	s := e.session.Load()
	last, err := dbquery.IsLastAttempt(s.ctx, s.worker.store, s.lease.Lease)
	return last || err != nil
}

// BlocksOnBug reports whether a programming error must block the run instead of failing it.
func (e *execution) BlocksOnBug() bool {
	// A call that is still in the buffer may have an undo too.
	return e.flush() == nil && e.session.Load().blocksOnBug()
}

// blocksOnBug reports whether a programming error must block the run instead of failing it. That is so
// if the run's failure could start an undo, except in the built-in workflows. If the query for that fails, blocksOnBug
// returns true, and the run's next execution asks again.
func (s *session) blocksOnBug() bool {
	if engine.IsBuiltIn(s.acquired.Workflow) {
		return false
	}
	undoes, err := dbquery.FailureMayUndo(s.ctx, s.worker.store, s.lease.Lease)
	return undoes || err != nil
}
