package runcheck

import (
	"errors"
	"slices"

	"github.com/leasehold/leasehold/internal/hosted/hosting"
	"github.com/leasehold/leasehold/internal/replay"
	"github.com/leasehold/leasehold/internal/replay/dryrun"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// finding is the result of a replay. It is zero if the run fits.
type finding struct {
	protocol.Mismatch

	verdict Verdict
	fields  []string
	// err is what the code has returned. Its text may quote any value.
	err error
	// behind has the recorded steps that the code has not reached.
	behind []dryrun.Step
}

func newFinding(verdict Verdict, reason string) finding {
	return finding{verdict: verdict, Mismatch: protocol.Mismatch{Reason: reason}}
}

const (
	reasonFails     = "the code fails before the end of the journal"
	endOfWorkflow   = "the end of the workflow"
	reasonUnreached = "the code stops before it has reached a recorded step"
)

// judge turns a replay into a finding. interrupted is why the replay's context has ended, or nil.
func judge(out workflow.Outcome, p dryrun.Progress, interrupted error) (finding, error) {
	if failed, ok := errors.AsType[sourceError](interrupted); ok {
		return finding{}, failed
	}
	if decided, ok := errors.AsType[*hosting.DecidedError](interrupted); ok {
		out.Kind = workflow.Retry
		out.Err = decided.Err
	} else if interrupted != nil {
		return finding{}, errAppGone
	}
	if f, blocks := judgeError(out); blocks {
		f.behind = p.Behind
		return f, nil
	}
	f := judgeBehind(out, p)
	if f.verdict == "" && out.Kind == workflow.Over && len(p.Retyped) > 0 {
		return finding{verdict: CannotTell, Mismatch: p.Retyped[0]}, nil
	}
	return f, nil
}

// judgeError returns the finding for a replay error that would occur whatever the order of the steps: a
// journal mismatch, an input that does not fit its type, or a broken replay rule.
func judgeError(out workflow.Outcome) (f finding, found bool) {
	if mismatch, ok := errors.AsType[*workflow.MismatchError](out.Err); ok {
		f = finding{verdict: Misfit, Mismatch: mismatch.Mismatch, fields: out.Detail.Fields}
		// The engine joins a mismatch at the end of the workflow with the error that the code returned.
		if joined, ok := out.Err.(interface{ Unwrap() []error }); ok && f.Requested == endOfWorkflow && len(joined.Unwrap()) == 2 {
			f.Reason = reasonFails
			f.err = joined.Unwrap()[1]
		}
		return f, true
	}
	if field, ok := errors.AsType[*protocol.FieldError](out.Err); ok && field.Field == "input" && out.Kind == workflow.Failed {
		f = newFinding(Misfit, "the input does not fit its type")
	} else if replay.CodeError(out.Err) != nil {
		f = newFinding(Misfit, "the code breaks a rule of replay")
	}
	f.err = out.Err
	return f, f.verdict != ""
}

// judgeBehind reports recorded steps that the code has not reached, although the engine has not blocked the run yet.
func judgeBehind(out workflow.Outcome, p dryrun.Progress) finding {
	if len(p.Behind) == 0 {
		return finding{}
	}
	f := finding{behind: p.Behind}
	effect := slices.IndexFunc(p.Behind, func(s dryrun.Step) bool { return s.Effect })
	switch {
	case out.Kind == workflow.Succeeded:
		return finding{} // the engine would have blocked the run, had it skipped an effect
	case out.Kind != workflow.Over:
		f.verdict = Misfit
		f.Mismatch = protocol.Mismatch{Reason: reasonFails, Requested: endOfWorkflow}
		f.err = out.Err
	case effect >= 0 && p.Behind[effect].Passed && errors.Is(out.Err, dryrun.ErrWait):
		// The code has skipped a recorded call, so report a misfit: the run will block at its next call or at its end. The report is
		// a false alarm if the code has only moved that call to after the wait.
		f.verdict = Misfit
		f.Mismatch = protocol.Mismatch{Reason: "a recorded call was skipped before the wait", Requested: p.Stop}
	default:
		f.verdict = CannotTell
		f.Mismatch = protocol.Mismatch{Reason: reasonUnreached, Requested: p.Stop}
	}
	f.Recorded = p.Behind[max(effect, 0)].Description
	return f
}
