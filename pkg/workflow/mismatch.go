package workflow

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// MismatchError reports that the code no longer matches the run's journal. All
// later calls on the [Run] return it too. The run is blocked until matching code
// is deployed or an operator decides. It wraps [protocol.ErrIntentMismatch].
type MismatchError struct{ protocol.Mismatch }

func (e *MismatchError) Error() string { return "code does not fit the journal: " + e.String() }

// Unwrap returns protocol.ErrIntentMismatch.
func (e *MismatchError) Unwrap() error { return protocol.ErrIntentMismatch }

// block ends the execution with a mismatch. It returns nil if an operator has allowed this
// mismatch; the excused steps then no longer count as skipped.
func (r *Run) block(m protocol.Mismatch, excused ...protocol.StepID) error {
	if slices.Contains(r.journal.allowed, m) {
		return nil
	}
	if m != r.state.Allowed {
		return r.abort(&MismatchError{m})
	}
	r.pending = append(r.pending, note{Allowed: &m, Excused: excused})
	r.journal.excused = append(r.journal.excused, excused...)
	for _, id := range excused {
		delete(r.journal.unvisited, id)
	}
	return nil
}

func describeCall(step protocol.StepID, tool, digest string) string {
	return fmt.Sprintf("Call %q to %s, request %.19s", step, tool, digest)
}

func (op operation) describe() string { return describeCall(op.Step, op.Tool, op.Digest) }
func (in Intent) describe() string    { return describeCall(in.Step, in.Tool, in.Digest) }

// checkKind blocks a step that is journaled as another kind: Do, Sleep or Call.
func (r *Run) checkKind(id protocol.StepID, kind string) error {
	recorded := kind
	if done, ok := r.journal.steps[id]; ok && done.Sleep != nil {
		recorded = "Sleep"
	} else if ok {
		recorded = "Do"
	} else if _, ok := r.journal.binding(id); ok {
		recorded = "Call"
	}
	if recorded == kind {
		return nil
	}
	return r.block(protocol.Mismatch{
		Reason: "the kind of step changed", Recorded: fmt.Sprintf("%s %q", recorded, id), Requested: fmt.Sprintf("%s %q", kind, id),
	})
}

// checkRequest blocks a call that differs from its recorded operation.
func (r *Run) checkRequest(in Intent, op operation) error {
	var reason string
	switch {
	case op.Tool != in.Tool || op.Digest != in.Digest:
		reason = "the request changed"
	case !r.journal.compensations[op.ID].same(in.Compensate):
		reason = "the compensation changed"
	default:
		return nil
	}
	return r.block(protocol.Mismatch{Reason: reason, Recorded: op.describe(), Requested: in.describe()})
}

// skipped returns the recorded operations that this execution has not reached, oldest first.
func (r *Run) skipped() []operation {
	if len(r.journal.unvisited) == 0 {
		return nil
	}
	return slices.SortedFunc(maps.Values(r.journal.unvisited), func(a, b operation) int {
		return cmp.Or(cmp.Compare(a.position, b.position), cmp.Compare(a.Step, b.Step))
	})
}

// checkSkipped blocks if a skipped operation shows that the code has left the recorded path.
// conflict returns the caller's own reason against skipping an operation, or "".
func (r *Run) checkSkipped(requested func() string, conflict func(operation) string) error {
	skipped := r.skipped()
	for _, op := range skipped {
		reason := conflict(op)
		if reason == "" && op.position > r.strictAfter {
			reason = "the code took another path after a recorded error"
		}
		if reason == "" {
			continue
		}
		steps := make([]protocol.StepID, len(skipped))
		for i, op := range skipped {
			steps[i] = op.Step
		}
		return r.block(protocol.Mismatch{Reason: reason, Recorded: op.describe(), Requested: requested()}, steps...)
	}
	return nil
}

const reasonSkipped = "a recorded call was skipped"

// checkNewCall blocks a new operation that may repeat a skipped one.
func (r *Run) checkNewCall(c *pendingCall) error {
	return r.checkSkipped(c.sealed.describe, func(op operation) string {
		switch {
		case op.Tool == c.intent.Tool && r.sameRequest(c.intent, op.Step):
			return "a recorded call is requested under another step id"
		case op.Tool == c.intent.Tool && op.position > r.journal.firstRetried:
			return "the tool was already called to handle an error that is now retried"
		case r.options.Strict || r.journal.followsMissedPatch(op):
			return reasonSkipped
		}
		return ""
	})
}

// sameRequest reports whether any operation of a step has the request of an unsealed intent.
func (r *Run) sameRequest(in Intent, step protocol.StepID) bool {
	in.Compensate = nil
	return slices.ContainsFunc(r.journal.calls[step], func(op operation) bool {
		sealed, err := r.seal(in, op.ID)
		return err == nil && sealed.Digest == op.Digest
	})
}

// checkEnd blocks an execution that ends off the recorded path. Otherwise its error would use up
// attempts and start the compensation.
func (r *Run) checkEnd(failed bool) error {
	return r.checkSkipped(func() string { return "the end of the workflow" }, func(operation) string {
		if failed && r.options.Strict {
			return reasonSkipped
		}
		return ""
	})
}

// skippedEffects lists the possible effects that this execution did not reach, including those
// that an operator excused.
func (r *Run) skippedEffects() (ids []protocol.OperationID) {
	for _, id := range slices.AppendSeq(slices.Clone(r.journal.excused), maps.Keys(r.journal.unvisited)) {
		_, reached := r.used[id]
		if op, ok := r.journal.find(id, operation.mayHaveEffect); ok && !reached {
			ids = append(ids, op.ID)
		}
	}
	slices.Sort(ids)
	return ids
}
