package control

import (
	"context"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/internal/vocab"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

// checkRoutine refuses an operation that the operator must review and decide by its id, because a
// decision by filter would overlook a risk that is specific to it.
func (b *BulkDecision) checkRoutine(ctx context.Context, d Decider, o store.OperationView) error {
	run, err := d.GetRun(ctx, o.RunID)
	if err != nil {
		return err
	}
	events, err := d.OperationEvents(ctx, o.OperationID)
	if err != nil {
		return err
	}
	var why string
	switch {
	case slices.Contains(o.Holds, vocab.HoldFailover):
		return fmt.Errorf("%w: it is held as a possible duplicate: see leasehold failover questions", protocol.ErrNotAllowed)
	case slices.Contains(o.Holds, vocab.HoldIntent):
		why = "it is held as a possible duplicate"
	// A call that needs only an ordinary approval has no "hold" event. Such an event records a specific reason that the approver
	// must read, so the call cannot be approved in bulk. An example is a refund of 900 for a charge that an operator amended to 90.
	case b.Decision == tools.DecideApprove && slices.ContainsFunc(events, func(e store.OperationEvent) bool { return e.Kind == vocab.OperationHold }):
		why = "its history has a reason for the hold"
	case b.Decision == tools.DecideApprove:
		return checkUnamended(ctx, d, run)
	case b.Decision == tools.DecideResend && run.Status.Terminal():
		why = "its run has ended"
	case b.Decision == tools.DecideResend && wasResent(events):
		why = "an earlier resend by an operator may have been executed"
	case b.awaited[o.OperationID]:
		why = "a repeat waits for its result"
	case b.Decision == tools.DecideHappened && run.Workflow == "plan" && run.Status.Terminal():
		return checkUnread(ctx, d, o.OperationID)
	default:
		return nil
	}
	return fmt.Errorf("%w: %s: decide it by id", protocol.ErrNotAllowed, why)
}

// checkUnamended refuses bulk approval of a call whose request may ignore an operator's amendment of an earlier call.
// It refuses every call of an undo run, of a run with an amended call, and of a resuming retry whose family may have an
// amendment. checkRoutine's test for a "hold" event is not enough, because older journals have no such event for these
// calls.
func checkUnamended(ctx context.Context, d Decider, run store.RunView) error {
	// A workflow can also undo a call in its own run.
	cancelled, err := d.ListOperations(ctx, store.OperationFilter{RunID: run.RunID, Status: protocol.OperationCancelled}, store.Page{Limit: All})
	if err != nil {
		return err
	}
	failed, err := d.ListOperations(ctx, store.OperationFilter{RunID: run.RunID, Status: protocol.OperationFailedFinal}, store.Page{Limit: All})
	if err != nil {
		return err
	}
	amended := slices.ContainsFunc(slices.Concat(cancelled, failed), func(o store.OperationView) bool { return o.Amended > 0 })
	// FamilyAmended is nil for a run that has ended, so an amendment cannot be ruled out.
	resumesAmended := run.ResumedFrom != nil && (run.FamilyAmended == nil || *run.FamilyAmended)
	if amended || resumesAmended || run.Compensates != nil {
		return fmt.Errorf("%w: its request may lack an earlier amendment: decide it by id", protocol.ErrNotAllowed)
	}
	return nil
}

// checkUnread refuses to mark a call of an ended plan as succeeded in bulk if a retry of the task would read fields of the result.
// A bulk decision stores a null result, so those fields would be missing. A decision by id is allowed, with a warning.
func checkUnread(ctx context.Context, d Decider, id protocol.OperationID) error {
	choices, err := d.Choices(ctx, id)
	if len(choices) > 0 && choices[0].ResultFields != "" {
		return fmt.Errorf("%w: result: its plan reads %s: decide it by id", protocol.ErrNotAllowed, choices[0].ResultFields)
	}
	return err
}

// findAwaited sets b.awaited if the decision marks operations as succeeded. Such a decision stores a null result, and a
// later call with the same intent that waits for the operation would get that null as its own result.
func (b *BulkDecision) findAwaited(ctx context.Context, d Decider) error {
	if b.Decision != tools.DecideHappened {
		return nil
	}
	unsent, err := d.ListOperations(ctx, store.OperationFilter{Tool: b.Tool, Status: protocol.OperationPrepared}, store.Page{Limit: All})
	b.awaited = map[protocol.OperationID]bool{}
	for _, o := range unsent {
		b.awaited[o.Repeats] = true
	}
	return err
}

// wasResent reports whether a resend that an operator authorized may have been executed. If that resend's outcome is
// unknown too, running the same bulk command again selects the operation again, and must not send it a third time.
func wasResent(events []store.OperationEvent) bool {
	first := slices.IndexFunc(events, func(e store.OperationEvent) bool { return e.Kind == vocab.OperationAuthorize })
	return first >= 0 && slices.ContainsFunc(events[first:], func(attempt store.OperationEvent) bool {
		return attempt.Kind == vocab.OperationResend && !slices.ContainsFunc(events, func(e store.OperationEvent) bool {
			return e.Trusted && e.Owner == attempt.Owner && e.ClaimRevision != nil && *e.ClaimRevision == int64(attempt.Revision) &&
				(e.Basis == string(tools.NotSent) || e.Basis == string(tools.NotExecuted))
		})
	})
}
