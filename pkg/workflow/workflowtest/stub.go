package workflowtest

import (
	"encoding/json"
	"errors"
	"time"

	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/internal/rejection"
	"github.com/leasehold/leasehold/pkg/tools"
)

// lostCall is a stubbed call with an unknown outcome, which waits for its resend.
type lostCall struct {
	facts     tools.Facts
	firstSent time.Time
	err       error
}

// callStub makes one attempt of op, or of its undo, with the stub of a tool from [Env.UseTools]. If the tool's options allow
// a resend, the error is an unfinishedError.
func (e *Env) callStub(t *tool, req tools.Request, op *operation) (json.RawMessage, error) {
	c, lost := t.linked.Capabilities, e.lostCalls[req.OperationID]
	delete(e.lostCalls, req.OperationID)
	wanted := req.OperationID != op.ID || op.runIsLive()
	if lost != nil {
		if err := e.refuseResend(c, req, lost, wanted); err != nil {
			return nil, err
		}
	}
	result, err := e.callOnce(req, op)
	_, accepted := rejection.As[rejection.InProgress](err)
	refusal, refused := rejection.As[rejection.NotExecuted](err)
	if err == nil || accepted && c.Query || lost == nil && (refused || rejection.Is(err)) {
		return result, err
	}
	if lost == nil {
		lost = &lostCall{firstSent: e.now}
	} else {
		lost.facts.Rounds++
	}
	f := &lost.facts
	lost.err, f.Basis, f.CoversAll = err, tools.Unknown, false
	if rejection.Is(err) {
		f.Basis, f.CoversAll = tools.Rejected, c.KeyCheckedFirst
	}
	if !refused {
		f.Delivered++
	}
	if e.isExhaustedRead(c, tools.Outcome{}, f.Delivered) {
		return nil, rejection.Error(err.Error())
	}
	if err := e.refuseResend(c, req, lost, wanted); err != nil {
		return nil, err
	}
	e.lostCalls[req.OperationID] = lost
	return nil, unfinishedError{max(refusal.After, resendDelay(c, f.Rounds, c.MaxRequest(), wanted))}
}

// refuseResend returns the outcome of a call that a reconciler would not resend now, and otherwise nil.
func (e *Env) refuseResend(c tools.Capabilities, req tools.Request, lost *lostCall, wanted bool) error {
	f := lost.facts
	f.RunLive, f.RetentionLeft = wanted, c.Retention()-e.now.Sub(lost.firstSent)
	step := tools.Converge(c, f)
	if step.Do == tools.ActionQuery { // the stub has replaced the query too
		f.Asked = tools.Unknown
		step = tools.Converge(c, f)
	}
	switch {
	case step.Do == tools.ActionConcludeFailed:
		return rejection.Error(lost.err.Error())
	case step.Do == tools.ActionResend && step.Attention == "":
		return nil
	}
	e.t.Logf("the outcome of step %q is unknown after %d attempts: %s: %v", req.StepID, f.Delivered, step.Reason, lost.err)
	return errors.New(lost.err.Error()) // a rejection of the last attempt is not one of the call
}

// resendDelay is a reconciler's delay after an attempt that can take effect for another window.
func resendDelay(c tools.Capabilities, rounds int, window time.Duration, wanted bool) time.Duration {
	const limit = 10 * time.Minute
	switch {
	case c.Repeatable && wanted:
		return backoff.Bound(250*time.Millisecond, limit, rounds+1)
	case c.ReadOnly: // reads may overlap
		window = 0
	}
	return max(window, backoff.Bound(5*time.Second, limit, rounds))
}
