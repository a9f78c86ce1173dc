package workflow

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/leasehold/leasehold/pkg/internal/rejection"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// MismatchError reports that the code no longer matches the run's journal. All
// later calls on the [Run] return it too. The run is blocked until matching code
// is deployed or an operator decides. It wraps [protocol.ErrIntentMismatch].
type MismatchError struct{ protocol.Mismatch }

func (e *MismatchError) Error() string { return "code does not fit the journal: " + e.String() }

// Unwrap returns protocol.ErrIntentMismatch.
func (e *MismatchError) Unwrap() error { return protocol.ErrIntentMismatch }

// block ends the execution with a mismatch. If an operator has allowed this mismatch, block returns nil instead, and
// the execution continues. The steps in excused then no longer count as skipped.
func (r *Run) block(m protocol.Mismatch, excused ...protocol.StepID) error {
	if slices.Contains(r.journal.allowed, m) {
		return nil
	}
	if m != r.state.Allowed {
		return r.abort(&MismatchError{m})
	}
	// Journal at once that the operator has allowed this mismatch, because the database keeps only one allowed mismatch
	// per run. The run may be blocked again before its next write. Without the note, allowing that new mismatch would
	// overwrite this decision.
	if err := r.writeNote(r.ctx, &note{Allowed: &m, Excused: excused}); err != nil {
		return err
	}
	r.journal.excuse(excused, r.journal.length+1)
	return nil
}

func describeCall(step protocol.StepID, tool, digest string) string {
	return fmt.Sprintf("Call %q to %s, request %.19s", step, tool, digest)
}

func (op operation) describe() string { return describeCall(op.Step, op.Tool, op.Digest) }
func (in Intent) describe() string    { return describeCall(in.Step, in.Tool, in.Digest) }

// milestone is a recorded operation, child or signal that a replay has to reach. For a child or a
// signal, operation has only the step and the position.
type milestone struct {
	operation
	child *childRecord
	// signal is the name of a signal that the step waits for, and sent a signal that it has sent.
	signal string
	sent   *sendRecord
	// undone is the child that the step has compensated.
	undone protocol.TaskID
	// waiting marks a wait for a signal that has not been received. parked marks a wait that has no journal entry, and is
	// known only from [State.Awaiting].
	waiting, parked bool
}

func (m milestone) mayBeEffect() bool {
	return m.child != nil || m.sent != nil || m.signal == "" && m.mayHaveEffect()
}

func (m milestone) describe() string {
	switch {
	case m.child != nil:
		return m.child.describe(m.Step)
	case m.sent != nil:
		return fmt.Sprintf("Send %q of signal %s", m.Step, m.sent.Name)
	case m.undone != "":
		return fmt.Sprint("the compensation of ", m.undone)
	case m.parked:
		return "a wait for signal " + m.signal
	case m.signal != "":
		return describeSignal(m.Step, m.signal)
	}
	return m.operation.describe()
}

// checkKind blocks a step that is journaled as another kind.
func (r *Run) checkKind(id protocol.StepID, kind string) error {
	recorded := kind
	done, stored := r.journal.steps[id]
	_, called := r.journal.binding(id)
	switch {
	case done.Sleep != nil:
		recorded = "Sleep"
	case done.Select != nil:
		recorded = "Select"
	case done.Send != nil:
		recorded = "Send"
	case stored:
		recorded = "Do"
	case called:
		recorded = "Call"
	case r.journal.children[id].position > 0:
		recorded = "Child"
	case r.journal.receipts[id] != nil || r.journal.waits[id].position > 0:
		recorded = "Signal"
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
	undo := r.journal.compensations[op.ID]
	switch {
	case op.Tool != in.Tool || op.Digest != in.Digest:
		if r.hosted[in.Step].DerivedID {
			r.reassigned = append(r.reassigned, milestone{operation: op})
		}
		m := protocol.Mismatch{Reason: "the request changed", Recorded: op.describe(), Requested: in.describe()}
		return r.blockWith(m, func() protocol.MismatchDetail {
			d := r.changedRequest(op.ID, in.Tool, in.Body)
			if rejection.IsMisfit(r.journal.last(op).Result) {
				d.Rejected = in.Step
			}
			return d
		})
	case !undo.same(in.Compensate):
		m := protocol.Mismatch{Reason: "the compensation changed", Recorded: op.describe(), Requested: in.describe()}
		return r.blockWith(m, func() protocol.MismatchDetail { return r.changedUndo(undo, in.Compensate) })
	}
	return nil
}

// skipped returns the milestones that this execution has not reached, oldest first.
func (r *Run) skipped() []milestone {
	if len(r.journal.unvisited) == 0 {
		return nil
	}
	return slices.SortedFunc(maps.Values(r.journal.unvisited), func(a, b milestone) int {
		return cmp.Or(cmp.Compare(a.position, b.position), cmp.Compare(a.Step, b.Step))
	})
}

// skippedBefore returns the unreached milestones that should have come before the step with span s. If a retry repeats
// that step, two kinds may rightly come after it, and are left out. The first kind is independent of the failure, according to
// an operator's choice. The second kind started within s, before the workflow saw any failure.
func (r *Run) skippedBefore(s span) []milestone {
	return slices.DeleteFunc(r.skipped(), func(m milestone) bool {
		overlapped := m.position < s.again || m.position < r.journal.firstResumed && s.first <= r.journal.inherited
		return r.journal.precedesChoice(m) || overlapped && s.contains(m.position)
	})
}

// precedesChoice reports whether m lies between a failure and an operator's choice to repeat it.
func (j *journal) precedesChoice(m milestone) bool {
	return j.firstResumed < m.position && m.position < j.chosen
}

// checkRenamedAhead blocks the run if a new step has the same request as an unreached milestone for which
// precedesChoice is true. The code may reach such a milestone later, but only under its recorded step id.
func (r *Run) checkRenamedAhead(s span, requested func() string, same func(milestone) bool) error {
	if r.journal.chosen == 0 || s.first > 0 {
		return nil
	}
	ahead := slices.DeleteFunc(r.skipped(), func(m milestone) bool { return !r.journal.precedesChoice(m) || !same(m) })
	return r.checkSkipped(ahead, requested, true, func(milestone) string { return reasonRenamed })
}

// checkSkipped blocks the run if a skipped milestone shows that the code has left the recorded path. conflict returns
// the reason why a milestone must not be skipped, or "" if the caller knows none. starts is true if the code is about
// to start a call, a child or a child's compensation, or to send a signal.
func (r *Run) checkSkipped(skipped []milestone, requested func() string, starts bool, conflict func(milestone) string) error {
	for _, op := range skipped {
		reason := conflict(op)
		if reason == "" && op.position > r.firstError {
			reason = "the code took another path after a recorded error"
		}
		if reason == "" {
			continue
		}
		if reason == reasonSkipped && op.position > r.journal.firstResumed {
			reason = reasonReacted
		} else if reason == reasonSkipped && op.waiting {
			reason = reasonWaitSkipped
		}
		m := protocol.Mismatch{Reason: reason, Recorded: op.describe(), Requested: requested()}
		return r.blockWith(m, func() protocol.MismatchDetail { return r.skipDetail(skipped, m.Requested, starts) }, stepsOf(skipped)...)
	}
	return nil
}

func stepsOf(milestones []milestone) []protocol.StepID {
	steps := make([]protocol.StepID, len(milestones))
	for i, m := range milestones {
		steps[i] = m.Step
	}
	return steps
}

const (
	reasonSkipped     = "a recorded call was skipped"
	reasonRenamed     = "a recorded call is requested under another step id"
	reasonWaitSkipped = "a recorded wait was skipped"
	reasonReacted     = "a failure that was followed by other calls is retried"
)

// isOvertaken reports whether a step is being started again after a bug kept it from starting (see overtakenStarts).
// The calls and children that started in the meantime come later in the code, so they do not count as skipped.
func (j *journal) isOvertaken(id protocol.StepID) bool {
	original, ok := j.overtaken[id]
	_, failedAgain := j.errors[original] // later code may have handled that error
	return ok && !failedAgain && j.startOf(id) == 0
}

// checkNewCall blocks a new operation while anything recorded is skipped.
func (r *Run) checkNewCall(c *pendingCall) error {
	if r.journal.isOvertaken(c.intent.Step) {
		return nil
	}
	same := func(m milestone) bool { return m.Tool == c.intent.Tool && r.sameRequest(c.intent, m.Step) }
	if err := r.checkRenamedAhead(c.span, c.sealed.describe, same); err != nil {
		return err
	}
	if err := r.checkRenamedCall(c); err != nil {
		return err
	}
	return r.checkSkipped(r.skippedBefore(c.span), c.sealed.describe, true, func(op milestone) string {
		switch {
		case same(op):
			return reasonRenamed
		case op.Tool == c.intent.Tool && op.position > r.journal.firstRetried:
			return "the tool was already called to handle an error that is now retried"
		}
		return reasonSkipped
	})
}

// checkNewChild blocks a new or resumed child while anything recorded is skipped.
func (r *Run) checkNewChild(id protocol.StepID, c childRecord) error {
	if r.journal.isOvertaken(id) {
		return nil
	}
	s, requested := r.journal.spanOf(id), func() string { return c.describe(id) }
	if err := r.checkRenamedAhead(s, requested, func(m milestone) bool { return m.child != nil && r.isSameChild(id, c, *m.child) }); err != nil {
		return err
	}
	return r.checkSkipped(r.skippedBefore(s), requested, true, func(milestone) string { return reasonSkipped })
}

// checkNewSignal blocks a wait for a signal that a skipped step has already received. It blocks the run in
// two more cases: the code has skipped a recorded wait for a signal; or, in a task retry, the code starts a new wait although
// it has skipped a call or child that followed the retried failure.
func (r *Run) checkNewSignal(id protocol.StepID, name string) error {
	s := r.journal.spanOf(id)
	for _, m := range r.skippedBefore(s) {
		var reason string
		switch {
		case m.signal == name && !m.waiting:
			reason = "a received signal is awaited under another step id"
		case m.waiting && !m.parked:
			reason = reasonWaitSkipped
		case s.first == 0 && m.mayBeEffect() && m.position > r.journal.firstResumed:
			reason = reasonReacted
		default:
			continue
		}
		if err := r.block(protocol.Mismatch{Reason: reason, Recorded: m.describe(), Requested: describeSignal(id, name)}, m.Step); err != nil {
			return err
		}
	}
	return nil
}

// sameRequest reports whether any operation of a step has the request of an unsealed intent.
func (r *Run) sameRequest(in Intent, step protocol.StepID) bool {
	in.Compensate = nil
	return slices.ContainsFunc(r.journal.calls[step], func(op operation) bool {
		sealed, err := r.seal(in, op.ID)
		return err == nil && sealed.Digest == op.Digest
	})
}

// checkEnd blocks the run if the workflow returns without having reached the recorded steps that it must reach. Without this check,
// a returned error would use up attempts and start compensation, and a success would hide the effect of a skipped call.
func (r *Run) checkEnd(failed bool) error {
	requested := func() string { return "the end of the workflow" }
	if err := r.checkPatches(requested); err != nil {
		return err
	}
	return r.checkSkipped(r.skipped(), requested, false, func(m milestone) string {
		if failed || m.mayBeEffect() {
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
		} else if child, ok := r.journal.children[id]; ok && !reached {
			ids = append(ids, protocol.OperationID(child.TaskID))
		}
	}
	slices.Sort(ids)
	return ids
}
