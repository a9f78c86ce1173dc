package workflowtest

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/leasehold/leasehold/internal/engine"
	"github.com/leasehold/leasehold/internal/vocab"
	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/internal/rejection"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// operation is a ledger row, with what dispatching and compensating it needs.
type operation struct {
	workflow.Operation
	line *line
	body json.RawMessage
	undo *workflow.Undo
	// undoes is the step whose compensation the workflow runs with this operation.
	undoes protocol.StepID
	held   bool
	// unwanted is set if the workflow has cancelled it after it was sent.
	unwanted bool
	// intent and follows are for a tool with once_within. undone is set by a compensation run.
	intent  string
	follows protocol.OperationID
	undone  bool
	// takenBy is the line whose end or compensation has started the undo of this operation, or nil.
	takenBy *line
	// refusals counts the attempts that were not executed.
	refusals int
	// job is set while the service works on the call, or on its undo.
	job *job
	// waitsSince is when that job began, or when the request was first refused.
	waitsSince time.Time
}

func (op *operation) inFlight() bool {
	return op.Status == protocol.OperationDispatching || op.Status == protocol.OperationUnknown
}

func (op *operation) runIsLive() bool {
	return op.line.task.status == protocol.RunRunning && op.line.task.line() == op.line
}

func (op *operation) stands() bool {
	return op.Status == protocol.OperationSucceeded && !op.undone && op.ownUndo().Status != protocol.OperationSucceeded
}

// tool is a stubbed tool with its dispatcher.
type tool struct {
	stub, reconcile func(json.RawMessage) (json.RawMessage, error)
	// approved and denied are set by ApproveTool and DenyTool.
	approved, denied bool
	// linked and input are set by UseTools.
	linked tools.Tool
	input  engine.InputType
	// interruptions are set by Interrupt, and have not happened yet.
	interruptions []interruption

	backlog, delay, reconcileAfter time.Duration
	// slots is 0 for no limit.
	slots, busy int
	queue       []*operation

	intentKey  string
	onceWithin time.Duration
	// stateKey is the resource_key of a tool with sets_state.
	stateKey string
}

func (e *Env) tool(name string) *tool {
	if e.tools[name] == nil {
		e.tools[name] = &tool{}
	}
	return e.tools[name]
}

// register adds an operation.
func (l *line) register(in workflow.Intent, call callRecord) {
	e := l.task.env
	op := &operation{line: l, body: in.Body, undo: in.Compensate, undoes: call.Undoes, follows: call.Follows, Operation: workflow.Operation{
		ID: in.ID, RunID: l.state.RunID, Step: in.Step, Version: in.Version, Tool: in.Tool, Digest: in.Digest,
		Status: protocol.OperationPrepared, CreatedAt: e.now,
	}}
	e.decideApproval(op, in.Hold)
	if undo := in.Compensate; undo != nil && e.tool(in.Tool).input != nil && e.tool(undo.Tool).input == nil && e.tool(undo.Tool).stub == nil {
		// It may be in the configuration file, which a test does not have.
		l.state.Logger.Warn("the test lacks the tool of an undo; a worker without it would not make the call", "step_id", in.Step, "tool", undo.Tool)
	}
	l.operations = append(l.operations, op)
	op.intent, _ = e.intentOf(in)
	if op.intent == "" { // Commit has checked it
		e.release(op)
	} else if len(e.holders[op.intent]) > 0 || !e.decideRepeat(op) {
		e.repeats = append(e.repeats, op)
	}
}

// decideApproval sets op.held, and denies op if the test has asked for that. A step's own decision overrides that of its tool.
func (e *Env) decideApproval(op *operation, hold string) {
	t := e.tool(op.Tool)
	switch {
	case hold == vocab.HoldUnwanted: // an agent is about to withdraw it
		op.held = true
	case hold == "" && !t.linked.Capabilities.Approval, e.approved[op.Step]:
	case e.denied[op.Step] || t.denied:
		op.held = true
		e.at(e.now, func() {
			op.line.cancelUnsent("denied by the test", func(o *operation) bool { return o == op })
			op.line.task.wake()
		})
	default:
		op.held = !t.approved
	}
}

// release queues an operation unless it is held.
func (e *Env) release(op *operation) {
	t := e.tool(op.Tool)
	enqueue := func() {
		t.queue = append(t.queue, op)
		e.dispatch(t)
	}
	switch {
	case op.held:
	case t.backlog > 0:
		e.at(e.now.Add(t.backlog), enqueue)
	default:
		enqueue()
	}
}

// dispatch sends queued operations while the tool has a free slot.
func (e *Env) dispatch(t *tool) {
	for ; len(t.queue) > 0 && (t.slots == 0 || t.busy < t.slots); t.queue = t.queue[1:] {
		op, took := t.queue[0], t.delay
		if op.Status != protocol.OperationPrepared {
			continue
		}
		if t.slots > 0 {
			took = max(took, time.Millisecond) // the workflow sees each result before the next
		}
		op.Status = protocol.OperationDispatching
		t.busy++
		e.at(e.now.Add(took), func() {
			e.respond(t, op)
			t.busy--
			e.dispatch(t)
		})
	}
}

func (e *Env) respond(t *tool, op *operation) {
	result, err := e.call(newRequest(op.ID, op.Tool, op.body), op)
	if err == nil || !e.FuncTools || rejection.Is(err) {
		e.finish(op, result, err)
		return
	}
	op.Status = protocol.OperationUnknown
	if e.resumeLater(err, func() { e.respond(t, op) }) {
		return
	}
	if t.reconcile == nil && e.pollLater(t, op, err, func() { e.respond(t, op) }) {
		return
	}
	if e.resendLater(op, err, func() {
		if op.runIsLive() {
			e.respond(t, op)
		} else {
			e.finish(op, nil, err)
		}
	}) {
		return
	}
	if t.reconcile != nil {
		e.at(e.now.Add(t.reconcileAfter), func() { e.reconcile(t, op) })
	}
}

func (e *Env) reconcile(t *tool, op *operation) {
	result, err := e.record(op.Tool, op.body, t.reconcile)
	if _, working := rejection.As[rejection.InProgress](err); working {
		e.pollLater(t, op, err, func() { e.reconcile(t, op) })
		return
	}
	e.finish(op, result, err)
}

// maxRefusals ends a test whose stub never executes a call. With the backoff, they take over three days.
const maxRefusals = 1000

// resendLater schedules resend if err says that the call was not executed.
func (e *Env) resendLater(op *operation, err error, resend func()) bool {
	refusal, ok := rejection.As[rejection.NotExecuted](err)
	if !ok || !e.FuncTools || op.job != nil {
		return false
	}
	op.refusals++
	if op.refusals > maxRefusals {
		e.t.Fatalf("step %q was not executed in %d attempts: %v", op.Step, maxRefusals, err)
	}
	delay := backoff.Bound(time.Second, 5*time.Minute, op.refusals)
	op.waitsSince = cmp.Or(op.waitsSince, e.now)
	if refusal.Busy {
		delay = e.pollGap(op)
	}
	e.at(e.now.Add(max(refusal.After, delay)), resend)
	return true
}

func (e *Env) finish(op *operation, result json.RawMessage, err error) {
	op.Status, op.Result, op.UpdatedAt = protocol.OperationSucceeded, result, e.tick()
	op.job, op.waitsSince = nil, time.Time{}
	if err != nil {
		op.Status, op.Reason = protocol.OperationFailedFinal, err.Error()
		if _, misfit := errors.AsType[misfitError](err); misfit {
			op.Result = rejection.Misfit(err.Error())
		} else if e.FuncTools {
			op.Result = encode(e.t, map[string]string{"error": err.Error()})
		}
	}
	op.line.task.wake()
	op.line.wakeAncestors()
	e.compensate()
}

// call makes an attempt of op, or of its undo. [Reconcile] takes the place of the resends of a stubbed call.
func (e *Env) call(req tools.Request, op *operation) (json.RawMessage, error) {
	if t := e.tool(req.Tool); t.input != nil && t.stub != nil && op.job == nil && (t.reconcile == nil || req.OperationID != op.ID) {
		return e.callStub(t, req, op)
	}
	return e.callOnce(req, op)
}

// callOnce invokes a tool's stub, or else its real function.
func (e *Env) callOnce(req tools.Request, op *operation) (_ json.RawMessage, err error) {
	t := e.tool(req.Tool)
	stub := t.stub
	if t.input != nil {
		if _, err := t.input.Signature(req.Body); err != nil {
			return nil, misfitError{rejection.Error(err.Error())}
		}
		if stub == nil {
			req.Attempt, req.NoneExecuted = req.Attempt+op.refusals, op.refusals > 0
			stub = func(json.RawMessage) (json.RawMessage, error) {
				if t.linked.Capabilities.HeartbeatMS > 0 {
					return e.callResumable(t, req, op)
				}
				return e.callLinked(t.linked, req, op.job)
			}
		}
	}
	if stub == nil {
		e.t.Fatalf("tool %q has no stub; add one with workflowtest.Stub, or call Env.UseTools", req.Tool)
	}
	if e.FuncTools {
		defer func() {
			if p := recover(); p != nil {
				err = fmt.Errorf("panic: %v", p)
				e.t.Logf("tool %q: %v", req.Tool, err)
			}
		}()
	}
	return e.record(req.Tool, req.Body, stub)
}

// record invokes fn, and counts the request as an effect unless fn fails.
func (e *Env) record(name string, request json.RawMessage, fn func(json.RawMessage) (json.RawMessage, error)) (json.RawMessage, error) {
	e.inStub = true
	defer func() { e.inStub = false }()
	response, err := fn(request)
	if err != nil {
		return nil, err
	}
	e.calls = append(e.calls, Call{name, request})
	response, _, err = protocol.ToStorable(response)
	return response, err
}

// cancelUnsent cancels the prepared operations that match. Only the workflow and a denial give a reason.
func (l *line) cancelUnsent(reason string, match func(*operation) bool) {
	for _, op := range l.operations {
		if op.Status == protocol.OperationPrepared && match(op) {
			op.Status, op.Reason, op.UpdatedAt = protocol.OperationCancelled, reason, l.task.env.now
			op.Waited = slices.Contains(l.task.env.repeats, op)
		}
	}
}

// compensation undoes the effects of a failed or cancelled run.
type compensation struct {
	line *line
	// operations are those that remain, newest first.
	operations []*operation
	// delayed is set while the next undo waits for its resend or poll.
	delayed bool
	// waits is set if the descendants must be undone first.
	waits bool
}

// planCompensation mirrors the SQL function start_compensations. It omits the case of a child that succeeds after its
// parent has ended, because here a cancellation reaches the child at once. ended is l or an ancestor, and has failed or was
// cancelled. It is nil if the parent's code has asked to undo l.
func (l *line) planCompensation(ended *line) {
	inOrder := ended != nil
	for _, own := range l.task.lines {
		for _, child := range own.children {
			if inOrder && child.independentUndo && child.status == protocol.RunSucceeded && !child.discharged && child.line().compensation == nil {
				child.line().planCompensation(ended)
			}
		}
	}
	ops := l.compensable(ended != nil && ended != l)
	for _, below := range l.succeededBelow() {
		ops = append(ops, below.compensable(ended != nil)...)
	}
	if len(ops) == 0 {
		return
	}
	slices.SortStableFunc(ops, func(a, b *operation) int { return a.CreatedAt.Compare(b.CreatedAt) })
	slices.Reverse(ops)
	for _, op := range ops {
		op.takenBy = cmp.Or(ended, l)
	}
	l.compensation = &compensation{line: l, operations: ops, waits: inOrder}
	l.task.env.compensations = append(l.task.env.compensations, l.compensation)
}

func (l *line) compensable(inheritedOnly bool) []*operation {
	return slices.DeleteFunc(slices.Clone(l.operations), func(op *operation) bool {
		return op.undo == nil || inheritedOnly && !op.undo.Inherited || op.Status != protocol.OperationSucceeded && !op.inFlight() ||
			op.takenBy != nil || slices.Contains(l.discharged, op.Step) || op.ownUndo().Status == protocol.OperationSucceeded
	})
}

// ownUndo returns the last operation with which the workflow compensated op, or an empty one.
func (op *operation) ownUndo() (undo *operation) {
	for _, other := range op.line.operations {
		if other.undoes == op.Step {
			undo = other
		}
	}
	return cmp.Or(undo, &operation{})
}

// compensate advances each compensation up to its first operation that is in flight.
func (e *Env) compensate() {
	inOrder := slices.Clone(e.compensations)
	// Descendants come first.
	slices.SortStableFunc(inOrder, func(a, b *compensation) int { return len(a.line.task.family()) - len(b.line.task.family()) })
	for _, c := range inOrder {
		if c.line.task.isStopping() || c.waits && slices.ContainsFunc(c.line.task.family()[1:], (*task).isUndoing) {
			continue
		}
		for ; len(c.operations) > 0; c.operations = c.operations[1:] {
			op := c.operations[0]
			if c.delayed || op.inFlight() || op.ownUndo().inFlight() {
				break
			}
			if op.Status != protocol.OperationSucceeded || op.ownUndo().Status == protocol.OperationSucceeded {
				continue
			}
			request, err := workflow.FillCompensation(op.undo.Request, op.Result)
			if err == nil {
				id, _ := protocol.NewOperationID(op.line.state.Tenant, op.RunID, workflow.SafeID("undo of "+string(op.Step)), op.Version) // its parts are valid
				_, err = e.call(newRequest(id, op.undo.Tool, request), op)
			}
			resume := func() {
				c.delayed = false
				e.compensate()
			}
			c.delayed = e.resumeLater(err, resume) || e.pollLater(e.tool(op.undo.Tool), op, err, resume) || e.resendLater(op, err, resume)
			if c.delayed {
				break
			}
			if err != nil {
				e.t.Fatalf("compensation of step %q: %v", op.Step, err)
			}
			op.undone = true
		}
	}
	e.compensations = slices.DeleteFunc(e.compensations, func(c *compensation) bool {
		for t := c.line.task.parent; t != nil && len(c.operations) == 0; t = t.task.parent {
			t.task.wake()
		}
		return len(c.operations) == 0
	})
}
