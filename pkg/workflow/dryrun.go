package workflow

import (
	"cmp"
	"errors"
	"slices"

	"github.com/leasehold/leasehold/pkg/protocol"
)

var errDryRun = errors.New("a dry run reached a new local step")

// mayExecute precedes the function of a local step. It stops a dry run.
func (r *Run) mayExecute() error {
	if r.state.DryRun {
		return r.recordStop(&Stopped{Cause: errDryRun})
	}
	if err := r.flushBuffer(); err != nil {
		return err
	}
	r.live.Store(true)
	r.deadlines.passed() // so that the function sees the cause of an ended context
	return nil
}

// unreached lists the recorded steps that a dry run did not reach. It leaves out steps that the code need not reach:
// those before the checkpoint that the code resumed from, those after a failure that is retried, and those that an
// operator has excused. If stopped is true, it also leaves out the steps of earlier runs that follow the last such step
// that the dry run reached.
func (r *Run) unreached(stopped bool) (ids []protocol.StepID) {
	j := r.journal
	retriedFrom, ahead := j.firstRetried, j.inherited
	for id := range j.retried {
		retriedFrom = min(retriedFrom, cmp.Or(j.rejections[id], retriedFrom))
	}
	if stopped {
		ahead = 0
		for id := range r.used {
			if start := j.startOf(id); start <= j.inherited {
				ahead = max(ahead, start)
			}
		}
	}
	for id, position := range j.positions {
		_, used := r.used[id]
		if start := cmp.Or(j.startOf(id), position); used || start > ahead && start <= j.inherited || slices.Contains(j.excused, id) {
			continue
		}
		if position > r.checkpoints.resumedAt && position < retriedFrom {
			ids = append(ids, id)
		}
	}
	for id, m := range j.unvisited {
		if m.parked {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// assumeSealed replaces encryption in a dry run, which has no keys and so cannot compare encrypted data. If the recorded request or
// compensation was encrypted, assumeSealed copies the recorded digest or compensation into the intent, so that the two match.
func (r *Run) assumeSealed(in Intent, registered protocol.OperationID) Intent {
	if op, ok := r.journal.find(in.Step, func(op operation) bool { return op.ID == registered }); ok && r.journal.sealed[registered] != nil {
		in.Digest = op.Digest
	}
	if undo := r.journal.compensations[registered]; undo != nil && undo.Sealed != nil && in.Compensate != nil {
		in.Compensate = undo
	}
	return in
}
