package workflow

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// maxIntents and maxIntentBytes limit the calls that one journal write registers, so that its transaction stays short.
const (
	maxIntents     = 100
	maxIntentBytes = 512 << 10
)

// batch is a group of tool calls that start together, such as those of one CallAll. A batch with one call also
// implements the source interface for that call's future.
type batch struct {
	*Run
	callOptions
	// id is the step id under which the deadline and any error of the whole batch are journaled.
	id    protocol.StepID
	calls []pendingCall
	// planned has, for each run, the position of the last journal entry in which that run registered any of these calls.
	planned map[protocol.RunID]int
}

type callOptions struct {
	// async marks the call of a future. Its run goes on without having seen the outcome.
	async bool
	// result is the type that the response is read into, or nil.
	result reflect.Type
	// undoes is the step that the call compensates, or empty.
	undoes protocol.StepID
}

type pendingCall struct {
	intent, sealed Intent
	repeat         bool
	follows        protocol.OperationID
	// unstorable is set if JSON loses a part of the request. It stops only a call that is not yet registered.
	unstorable error
	// requested is the version that the code has asked for, if the intent has a higher one.
	requested protocol.EffectVersion
	// span is the step's span in the journal. It is computed before forgetFailed drops the operations that it is derived from.
	span span
	// op is the call's operation. Its ID is empty until the call is matched or registered.
	op operation
}

func (r *Run) newBatch(id protocol.StepID, options callOptions, calls ...Call) (*batch, error) {
	b := &batch{Run: r, callOptions: options, id: id, calls: make([]pendingCall, len(calls))}
	r.compareResultType(id, options.result)
	for i, c := range calls {
		in, err := r.intent(c)
		if err != nil {
			if op, recorded := r.journal.binding(c.Step); recorded {
				err = cmp.Or(r.block(protocol.Mismatch{
					Reason: "the request is no longer valid", Recorded: op.describe(), Requested: describeCall(c.Step, c.Tool, "invalid"),
				}), err)
			}
			return nil, err
		}
		b.calls[i] = pendingCall{intent: in, repeat: c.Repeat, follows: c.Follows, unstorable: c.checkStorable(), span: r.journal.spanOf(c.Step)}
		for _, op := range r.journal.calls[c.Step] {
			put(&b.planned, op.RunID, max(b.planned[op.RunID], op.position))
		}
	}
	return b, nil
}

// start matches the calls with the ledger and registers the rest.
func (b *batch) start(ctx context.Context) error {
	var missing []*pendingCall
	for i := range b.calls {
		c := &b.calls[i]
		if err := b.match(ctx, c); err != nil {
			return err
		}
		if c.op.ID == "" {
			if err := b.numberAfterEarlier(c); err != nil {
				return err
			}
		}
		b.holdIfDoubled(ctx, &c.intent)
		if c.op.ID == "" {
			missing = append(missing, c)
		}
	}
	for _, c := range missing {
		var err error
		if c.sealed, err = b.seal(c.intent, ""); err != nil {
			return err
		}
		if err := b.checkNewCall(c); err != nil {
			return err
		}
		if err := stepctx.Refusal(ctx, c.intent.Step); err != nil {
			return stepctx.Limit("a reference in a request cannot be filled", err)
		}
		if err := b.checkInput(ctx, c); err != nil {
			return err
		}
		// Check for a repeat of a timed-out call before checking ctx.Err below. Otherwise the workflow would get this
		// call's own timeout, which says that nothing was sent, although the earlier, identical call may take effect.
		if err := b.checkTimedOutRepeat(ctx, c); err != nil {
			return err
		}
	}
	if len(missing) > 0 && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	for len(missing) > 0 {
		n, size := 0, 0
		for n < len(missing) && n < maxIntents && (n == 0 || size+missing[n].sealed.size() <= maxIntentBytes) {
			size += missing[n].sealed.size()
			n++
		}
		if err := b.register(ctx, missing[:n]); err != nil {
			return fmt.Errorf("plan step %q: %w", missing[0].intent.Step, err)
		}
		missing = missing[n:]
	}
	b.actions++
	return nil
}

// match sets c.op to the recorded operation for the call, if there is one.
func (b *batch) match(ctx context.Context, c *pendingCall) error {
	j, in := b.journal, c.intent
	latest, ok := j.latest(in.Step)
	if !ok {
		return nil
	}
	if latest.rejected() && j.retried[in.Step] > latest.position {
		// An earlier execution returned this rejection as its error, and the step is now retried. Calls recorded after
		// the rejection may be a reaction to it, so the replay must not skip them.
		b.firstError = min(b.firstError, latest.position)
	}
	j.forgetFailed(in.Step, b.planned[latest.RunID])
	if latest, ok = j.latest(in.Step); !ok {
		return nil
	}
	if j.again[in.Step] > latest.position && latest.rejected() {
		return nil // blockUndecided has decided to make the call again
	}
	op, ok := j.find(in.Step, func(op operation) bool { return j.versionInCode(op) == in.Version })
	switch end := j.last(op); {
	case ok && (end.ID == latest.ID || end.mayHaveEffect()):
		sealed, err := b.sealAsRecorded(in, op, b.hosted[in.Step].History)
		if err != nil {
			return b.abort(err)
		}
		c.op = op
		return b.checkRequest(sealed, op)
	case j.versionInCode(latest) > in.Version:
		c.op = latest
		return b.block(protocol.Mismatch{
			Reason:    "the effect version went back",
			Recorded:  fmt.Sprintf("Call %q, version %d", in.Step, j.versionInCode(latest)),
			Requested: fmt.Sprintf("Call %q, version %d", in.Step, in.Version),
		})
	}
	return b.matchEarlierVersion(ctx, c, latest)
}

// matchEarlierVersion handles a call whose Version the code has raised. The call gets the outcome of an earlier version
// that succeeded, or whose rejection the code has handled. Otherwise, or with Call.Repeat, c.op stays empty and the new
// version is registered.
func (b *batch) matchEarlierVersion(ctx context.Context, c *pendingCall, latest operation) error {
	if latest.Status != protocol.OperationPrepared {
		earlier := &batch{Run: b.Run, calls: []pendingCall{{op: latest}}}
		if _, err := b.waitFor(ctx, false, &future{source: earlier}); err != nil {
			return err
		}
		if len(earlier.open(earlier.calls...)) > 0 {
			return context.Cause(ctx)
		}
	}
	op, ok := b.journal.find(latest.Step, func(op operation) bool {
		return op.Status == protocol.OperationSucceeded || op.ID == latest.ID && b.journal.handled(op, b.planned[op.RunID])
	})
	if ok && !c.repeat {
		c.op = op
		if b.journal.reused[op.Step] == 0 {
			b.pending = append(b.pending, note{step: op.Step, Reused: true})
		}
	}
	return nil
}

// numberAfterEarlier gives a new call the next free effect version, if its step was tried again and has used the requested one.
// If an operator has amended an earlier try, the call needs approval, because it has the workflow's original request again.
func (b *batch) numberAfterEarlier(c *pendingCall) (err error) {
	in := &c.intent
	latest, _ := b.journal.latest(in.Step)
	if latest.Version < in.Version {
		return nil
	}
	if _, amended := b.journal.find(in.Step, func(op operation) bool { return op.AmendedRequest != nil }); amended {
		in.Hold = cmp.Or(in.Hold, HoldApproval)
	}
	c.requested, in.Version = in.Version, latest.Version+1
	in.ID, err = protocol.NewOperationID(b.state.Tenant, b.state.RunID, in.Step, in.Version)
	return err
}

// register journals the calls and creates their operations in one commit, so that no call is journaled without its ledger row.
func (b *batch) register(ctx context.Context, calls []*pendingCall) error {
	rec, intents, replaces := record{Calls: []callRecord{}}, make([]Intent, len(calls)), false
	for i, c := range calls {
		in := c.sealed
		_, earlier := b.journal.latest(in.Step)
		intents[i], replaces = in, replaces || earlier
		byModel := b.hosted[in.Step].ByModel
		if in.Sealed != nil || in.Compensate != nil || in.Version > 1 || b.undoes != "" || c.follows != "" || byModel {
			rec.Calls = append(rec.Calls, callRecord{
				OperationID: in.ID, Sealed: in.Sealed, Compensate: in.Compensate, Once: earlier && !c.repeat, Undoes: b.undoes,
				Follows: c.follows, ByModel: byModel, Requested: c.requested,
			})
		}
	}
	rec.startsCall = b.async && !replaces
	err := b.write(ctx, Record{Kind: RecordPlan, Step: intents[0].Step, Intents: intents}, rec, b.result)
	if errors.Is(err, protocol.ErrIntentMismatch) || replaces && errors.Is(err, protocol.ErrOpenOperations) {
		// The ledger has changed since it was read. The next attempt reads it again.
		return b.abort(err)
	}
	if err != nil {
		return err
	}
	b.journal.addCalls(rec.Calls)
	for i, in := range intents {
		b.journal.update(in.operation(b.state.RunID))
		calls[i].op, _ = b.journal.latest(in.Step)
	}
	return nil
}

func (b *batch) poll(_ context.Context, w *waitSet) (time.Time, bool) {
	if open := b.open(b.calls...); len(open) > 0 {
		w.Operations = append(w.Operations, open...)
		return time.Time{}, false
	}
	return b.local(b.journal.last(b.calls[0].op).UpdatedAt), true
}

// outcome returns the outcome of a batch with one call.
func (b *batch) outcome(ctx context.Context) (json.RawMessage, error) {
	results, err := b.finish(ctx)
	if err != nil {
		return nil, err
	}
	return results[0].Value, results[0].Err
}

// open returns the operations of the calls that are not known to be final.
func (b *batch) open(calls ...pendingCall) (ids []protocol.OperationID) {
	for _, c := range calls {
		switch op := b.journal.last(c.op); {
		case !op.Status.Final():
			ids = append(ids, op.ID)
		case op.Amended > op.Version:
			// It cannot fail: the ledger has an operation with this id.
			id, _ := protocol.NewOperationID(b.state.Tenant, b.state.RunID, op.Step, op.Amended)
			ids = append(ids, id)
		}
	}
	return ids
}

// checkSettled returns a permanent error if an operator has marked a successful call as compensated, so that the
// workflow does not rely on its effect. It ignores undo calls, and calls that an earlier execution continued past. The
// error wraps ErrMayTakeEffect, because the batch's other calls may have taken effect.
func (b *batch) checkSettled() error {
	for _, c := range b.calls {
		if op := b.journal.last(c.op); op.Settled && b.undoes == "" && !b.wentOnAfter(op) {
			return decision(fmt.Errorf("step %q: operation %s succeeded, but an operator has marked it compensated: %w", op.Step, op.ID, ErrMayTakeEffect))
		}
	}
	return nil
}

// wentOnAfter reports whether an earlier execution continued past the current step after op had ended. Callers then
// omit errors that the writer of an older journal did not see, such as the error for a settled operation, so that the
// replay takes the same path.
func (r *Run) wentOnAfter(op operation) bool {
	return !r.live.Load() && r.state.Journal[r.journal.end-1].CreatedAt.After(op.UpdatedAt)
}

// results returns the outcomes of the calls, which are all final.
func (b *batch) results() ([]Result, error) {
	results := make([]Result, len(b.calls))
	var failure stepFailure
	for i, c := range b.calls {
		op := b.journal.last(c.op)
		value, err := responseOf(op.Result)
		if err != nil {
			return nil, b.abort(fmt.Errorf("read result of operation %s: %w", op.ID, err))
		}
		results[i] = Result{Step: op.Step, Value: value}
		put(&b.answered, op.Step, CallInfo{op.ID, b.journal.amendedRequest(c.op), op.ToolError})
		if op.Status != protocol.OperationSucceeded {
			continued := b.journal.continuedPast(op, max(op.position, b.planned[op.RunID]))
			results[i].Value, results[i].Err = nil, b.rejection(op, value, continued)
			failure.steps, failure.errs = append(failure.steps, op.Step), append(failure.errs, results[i].Err)
			failure.journaled = failure.journaled || continued || b.async
		} else if err := protocol.CheckResultSize(value); err != nil {
			b.oversized = fmt.Errorf("result of step %q: %w", op.Step, err)
			results[i].Value, results[i].Oversized = json.RawMessage("<"+b.oversized.Error()+">"), value
		}
	}
	if failure.steps != nil {
		b.addFailure(failure)
	}
	return results, nil
}

// responseOf decodes a stored response. It copies the response only if it contains U+001A, the escape character of
// protocol.ToStorable. That saves memory, because a batch holds all its responses at once.
func responseOf(stored json.RawMessage) (json.RawMessage, error) {
	if !bytes.Contains(stored, []byte(`\u001a`)) && json.Valid(stored) {
		return slices.Clip(stored), nil
	}
	return fromStorable(stored)
}

func (b *batch) rejection(op operation, response json.RawMessage, continued bool) error {
	err := &CallError{
		Step: op.Step, Tool: op.Tool, OperationID: op.ID, Status: op.Status, RemoteID: op.RemoteID, Result: response, Reason: op.Reason,
	}
	switch returned := b.journal.returned(op); {
	case b.journal.rejections[op.Step] > op.position && !returned:
	case !continued || returned || b.async || b.journal.cancels[op.Step].position > 0:
		b.pending = append(b.pending, note{step: op.Step, Rejected: true})
	default:
		// The code continued past this rejection, but the journal has no Rejected note. In such older
		// journals, the error's text had no reason. Omit the reason here too, because the code may have put that text
		// into a recorded request.
		err.Reason = ""
		if op.RunID != b.state.RunID && b.journal.reused[op.Step] == 0 {
			b.pending = append(b.pending, note{step: op.Step, Reused: true})
		}
	}
	if op.Repeats != "" {
		return b.newRepeatError(op, response)
	}
	if op.Waited {
		return fmt.Errorf("%w while it waited for an operation with the same intent: %w", err, ErrMayTakeEffect)
	}
	return err
}
