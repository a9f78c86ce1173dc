package workflowtest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/leasehold/leasehold/internal/engine"
	"github.com/leasehold/leasehold/internal/tool/usercall"
	"github.com/leasehold/leasehold/pkg/internal/rejection"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
)

// UseTools makes real function tools answer their calls, and sets [Env.FuncTools]. It skips other kinds of tools, so you can pass
// runner.Program.Tools. The tools' approvals and once_within apply. Their resources are closed when the test ends.
//
// A call with an unknown outcome is queried or resent as the tool's options allow, without advancing the virtual clock. A [Stub]
// replaces only the tool's function and its query: a request that does not fit the tool's input type is still rejected, and the stub
// gets the resends that the options allow, in virtual time.
//
// A call that is in progress is polled in virtual time. A stub that returns functool.InProgress is called again for each poll.
//
// A resumable tool gets its next attempt after an error, in virtual time and with its progress. See [Interrupt]. After
// [tools.RoundsBeforePerson] further attempts without new progress, the call stays unknown, and only [Reconcile] resolves it.
func (e *Env) UseTools(factories ...tools.Factory) {
	e.t.Helper()
	e.FuncTools = true
	for _, f := range factories {
		input, isFunction := f.Config().(engine.InputType)
		if !isFunction {
			continue
		}
		adapter, c, err := f.New(f.Tool, input, tools.Deps{Logger: e.logger()})
		if err != nil {
			e.t.Fatalf("tool %q: %v", f.Tool, err)
		}
		if closer, ok := adapter.(io.Closer); ok {
			e.t.Cleanup(func() {
				if err := closer.Close(); err != nil {
					e.t.Logf("tool %q: %v", f.Tool, err)
				}
			})
		}
		t := e.tool(f.Tool)
		t.input, t.linked = input, tools.Tool{Name: f.Tool, Kind: f.Kind, Adapter: adapter, Capabilities: c}
		if c.OnceWithinMS > 0 {
			e.OnceWithin(f.Tool, c.IntentKey, time.Duration(c.OnceWithinMS)*time.Millisecond)
		}
		if c.SetsState {
			e.SetsState(f.Tool, c.ResourceKey)
		}
	}
}

// misfitError rejects a request that does not fit its function tool.
type misfitError struct{ reason rejection.Error }

func (e misfitError) Error() string { return string(e.reason) }
func (e misfitError) Unwrap() error { return e.reason }

// newRequest returns the first attempt of a call.
func newRequest(id protocol.OperationID, tool string, body json.RawMessage) tools.Request {
	parts, _ := protocol.ParseOperationID(id) // the engine has built it
	_, digest, _ := protocol.DigestRequest(body)
	return tools.Request{OperationID: id, RunID: parts.RunID, StepID: parts.StepID, Tool: tool, Body: body, Digest: digest, Attempt: 1}
}

// statusLocked is the HTTP status in the evidence of a call whose resource is busy.
const statusLocked = 423

// callLinked calls a real function tool as a dispatcher would, and resolves an unknown outcome as a reconciler would. It returns
// the outcome in the form that a stub uses. If accepted is set, the service already has the call, so callLinked starts by polling.
func (e *Env) callLinked(tool tools.Tool, req tools.Request, accepted *job) (json.RawMessage, error) {
	ctx, c, call := context.WithoutCancel(e.Context), tool.Capabilities, usercall.Traced(tool, e.logger())
	o := tools.Outcome{Kind: tools.InProgress}
	if accepted == nil {
		o = usercall.Redacted(ctx, req, call)
	} else {
		req.RemoteID, c.AbsenceIsProof, c.Attempts = accepted.remoteID, false, 0
	}
	if o.Kind == tools.NotExecuted {
		return nil, refusalOf(o)
	}
	f := tools.Facts{Basis: o.Kind, CoversAll: true, RunLive: true, RetentionLeft: c.Retention(), Delivered: 1}
	f.MayForgetID = accepted != nil && c.Class == tools.ClassDeterministicID
	for {
		step := tools.Converge(c, f)
		querier, canQuery := tool.Adapter.(tools.Querier)
		switch {
		case o.Kind == tools.InProgress && o.Accepted:
			return nil, rejection.InProgress{RemoteID: o.RemoteID, After: o.RetryAfter}
		case step.Do == tools.ActionConcludeSucceeded:
			return o.Result, nil
		case step.Do == tools.ActionConcludeFailed, e.isExhaustedRead(c, o, f.Delivered):
			return nil, rejection.Error(errorOf(o))
		case step.Attention != "":
			e.t.Logf("the outcome of step %q is unknown: %s: %s", req.StepID, step.Attention, errorOf(o))
			return nil, errors.New(errorOf(o))
		case (step.Do == tools.ActionQuery || step.Do == tools.ActionPoll) && canQuery:
			o = usercall.Redacted(ctx, req, querier.Query)
			f.Asked, f.SettleLeft = o.Kind, 0
			if accepted != nil && f.Rounds < tools.RoundsBeforePerson {
				f.SettleLeft = time.Second // a list may lag, and a reconciler would look again
			}
			continue
		case step.Do == tools.ActionResend:
			req.Attempt, req.NoneExecuted = req.Attempt+1, false
			o = usercall.Redacted(ctx, req, call)
			f.Basis, f.CoversAll = o.Kind, o.Kind == tools.Rejected && c.KeyCheckedFirst
			if o.Kind != tools.NotExecuted {
				f.Delivered++
			}
		}
		f.Asked = ""
		f.Rounds++
		if f.Rounds > maxRefusals {
			return nil, fmt.Errorf("still unknown after %d rounds: %s", maxRefusals, errorOf(o))
		}
	}
}

// isExhaustedRead reports whether a read fails because o, which is no success, has ended its last attempt.
func (e *Env) isExhaustedRead(c tools.Capabilities, o tools.Outcome, delivered int) bool {
	return c.ReadOnly && c.Attempts > 0 && delivered >= c.Attempts && (o.Ended != tools.EndedWithBadResult || !e.hasUndosAtStake())
}

// refusalOf returns the error with which a stub would report that a call was not executed.
func refusalOf(o tools.Outcome) error {
	var evidence struct{ Status int }
	_ = json.Unmarshal(o.Answer, &evidence) // not every refusal has a status
	return rejection.NotExecuted{Reason: errorOf(o), After: o.RetryAfter, Busy: evidence.Status == statusLocked}
}

// errorOf returns the text of a function's error.
func errorOf(o tools.Outcome) string {
	var evidence struct{ Error string }
	_ = json.Unmarshal(o.Answer, &evidence) // not every outcome has one
	return cmp.Or(evidence.Error, o.Detail)
}
