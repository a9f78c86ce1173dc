package worker

import (
	"encoding/json"
	"slices"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// The engine asks these questions when a deploy has changed the code under a run.

// RecordedRequest returns the stored request of one of the run's operations, or the input of the child that id names.
func (e *execution) RecordedRequest(id protocol.OperationID) (json.RawMessage, error) {
	s := e.session.Load()
	if s.worker.store.load == nil {
		return nil, nil
	}
	return dbquery.ReadRecordedRequest(s.ctx, s.worker.store.load, s.lease.Lease, id)
}

// LiveWriterShape is WriterShape for a continued input, if another worker wrote it and is still alive. Otherwise it is nil.
func (e *execution) LiveWriterShape() ([]string, error) {
	s := e.session.Load()
	if s.worker.store.load == nil {
		return nil, nil
	}
	return dbquery.ReadLiveWriterShape(s.ctx, s.worker.store.load, s.lease.Lease, s.worker.cfg.Name)
}

// BlocksOnRenamedCall implements engine.Backend.
func (*execution) BlocksOnRenamedCall() bool { return true }

// BlocksOnBug reports whether a programming error must block the run instead of failing it.
func (e *execution) BlocksOnBug() bool {
	// A call that is still in the buffer may have an undo too.
	return e.Flush() == nil && e.session.Load().blocksOnBug()
}

// blocksOnBug is true under edition 2 if the run's failure could start an undo. A deploy does not change the built-in
// workflows, so they are exempt. If the answer cannot be read, the run is blocked, and its next execution asks again.
func (s *session) blocksOnBug() bool {
	builtIn := slices.Contains([]string{"plan", "agent", "compensation"}, s.acquired.Workflow)
	if s.acquired.Edition < 2 || builtIn || s.worker.store.load == nil {
		return false
	}
	undoes, err := dbquery.FailureMayUndo(s.ctx, s.worker.store.load, s.lease.Lease)
	return undoes || err != nil
}
