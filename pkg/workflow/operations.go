package workflow

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// operation is a ledger row with the position of the journal entry that registered it.
type operation struct {
	Operation
	position int
}

// mayHaveEffect reports whether the operation has succeeded or still can.
func (op operation) mayHaveEffect() bool {
	return op.Status == protocol.OperationSucceeded || !op.Status.Final()
}

// rejected reports whether the operation failed or was cancelled with a Reason, and was not amended. An operation that
// was cancelled together with its run has no Reason. It does not count, because the code never saw that outcome.
func (op operation) rejected() bool {
	return op.Amended == 0 && (op.Status == protocol.OperationFailedFinal || op.Status == protocol.OperationCancelled && op.Reason != "")
}

// mayHaveEffect reports whether a step has started a child, or a call that has succeeded or still can. It is also true if the
// call was stopped as a repeat, or waited for another operation with the same intent, because that other operation may have
// the effect.
func (j *journal) mayHaveEffect(id protocol.StepID) bool {
	_, called := j.find(id, func(op operation) bool {
		op = j.last(op)
		return op.mayHaveEffect() || op.Amended > op.Version || op.Waited || op.Repeats != ""
	})
	return called || j.children[id].position > 0
}

// escapedCancel reports whether a step has an operation, and its newest one is not cancelled. A call that has been sent
// cannot be cancelled. The journal can still record a cancellation for such a call, written by an execution that had
// not yet read the call's outcome.
func (j *journal) escapedCancel(id protocol.StepID) bool {
	op, ok := j.latest(id)
	return ok && op.Status != protocol.OperationCancelled
}

// latest returns the newest operation of a step.
func (j *journal) latest(id protocol.StepID) (operation, bool) {
	if ops := j.calls[id]; len(ops) > 0 {
		return ops[len(ops)-1], true
	}
	return operation{}, false
}

// find returns the newest operation of a step that matches.
func (j *journal) find(id protocol.StepID, match func(operation) bool) (operation, bool) {
	for _, op := range slices.Backward(j.calls[id]) {
		if match(op) {
			return op, true
		}
	}
	return operation{}, false
}

// versionInCode returns the effect version that the workflow's code has asked for, or that an amendment has given op.
func (j *journal) versionInCode(op operation) protocol.EffectVersion {
	return cmp.Or(j.requested[op.ID], op.Version)
}

// last returns the current state of op, or of what it was amended to as far as that is known.
func (j *journal) last(op operation) operation {
	for version := op.Version; ; version = op.Amended {
		next, ok := j.find(op.Step, func(o operation) bool { return o.RunID == op.RunID && o.Version == version })
		if !ok {
			return op
		}
		op = next
		if op.Amended <= op.Version {
			return op
		}
	}
}

// amendedRequest returns the last request that an operator has put in the place of op's, or nil.
func (j *journal) amendedRequest(op operation) (request json.RawMessage) {
	for _, o := range j.calls[op.Step] {
		if o.RunID == op.RunID && o.Version >= op.Version && o.Amended > o.Version {
			request = o.AmendedRequest
		}
	}
	return request
}

// update stores what has become of an operation in this execution.
func (j *journal) update(op Operation) {
	ops := j.calls[op.Step]
	if i := slices.IndexFunc(ops, func(o operation) bool { return o.ID == op.ID }); i >= 0 {
		ops[i].Operation = op
	} else {
		j.calls[op.Step] = append(ops, operation{op, j.length + 1})
	}
}

// continuedPast reports whether op's run went on after the entry at position.
func (j *journal) continuedPast(op operation, position int) bool {
	return j.rejections[op.Step] > op.position || j.ends[op.RunID] > position
}

// handled reports whether op was rejected and the workflow handled the rejection: the run went on, and did not return the error.
// position is that of the last journal entry written by the CallAll that registered op.
func (j *journal) handled(op operation, position int) bool {
	return op.rejected() && j.continuedPast(op, position) && !j.returned(op)
}

// returned reports whether the workflow has returned an error of op's step, and no later attempt has
// handled op's rejection.
func (j *journal) returned(op operation) bool {
	return j.retried[op.Step] > max(op.position, j.rejections[op.Step])
}

// binding returns the step's operation that a replay must not skip. That is the newest operation that may have an
// effect. If there is none, it is the step's newest operation, provided that it belongs to this run or is a rejection
// that the code has handled.
func (j *journal) binding(id protocol.StepID) (operation, bool) {
	if op, ok := j.find(id, operation.mayHaveEffect); ok {
		return op, true
	}
	op, ok := j.latest(id)
	return op, ok && (op.RunID == j.run || j.handled(op, op.position))
}

// forgetFailed drops a step's operations that did not succeed in earlier runs, so that a task retry makes the call again. It
// keeps a rejection that the workflow has handled. The workflow may have made a fallback call then, and repeating the rejected
// call could cause both effects.
func (j *journal) forgetFailed(id protocol.StepID, position int) {
	latest, ok := j.latest(id)
	if !ok || j.calls[id][0].RunID == j.run {
		return
	}
	j.calls[id] = slices.DeleteFunc(slices.Clone(j.calls[id]), func(op operation) bool {
		end := j.last(op)
		return op.RunID != j.run && end.Status != protocol.OperationSucceeded && (end.ID != latest.ID || !j.handled(end, position))
	})
}
