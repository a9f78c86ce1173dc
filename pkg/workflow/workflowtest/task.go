package workflowtest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/leasehold/leasehold/internal/replay"
	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// maxAttempts is a task's default max_attempts.
const maxAttempts = 10

// task is a task as the database would store it.
type task struct {
	env      *Env
	id       protocol.TaskID
	workflow string
	// parent is nil for the task under test.
	parent *line
	// inputShape has the fields of the type with which the parent wrote the input.
	inputShape []string
	// inherited marks a child that its parent started before it continued as new.
	inherited bool
	// cancelling is set once the parent has asked to cancel it.
	cancelling bool
	// discharged is set once the parent has dropped its inherited compensations.
	discharged bool
	// independentUndo is the child's option of that name.
	independentUndo bool
	// blocks counts how often a step that ended without a decision was tried again.
	blocks int

	// lines has one more element after each continue-as-new.
	lines   []*line
	mailbox []protocol.Event
	// wait is nil unless the run is parked.
	wait *workflow.Awaited
	// misfit describes the signal that blocks the run, or is empty.
	misfit string
	// diverged is the error of the first replay that took another path.
	diverged error
	outage   outage

	status  protocol.RunStatus
	result  json.RawMessage
	err     error
	endedAt time.Time
}

// line is a run together with the runs that it resumes.
type line struct {
	task *task
	// state lacks the operations.
	state        workflow.State
	createdAt    time.Time
	operations   []*operation
	children     []*task
	discharged   []protocol.StepID
	compensation *compensation
	// timers has the virtual times at which its sleeps and timers are due.
	timers []time.Time
}

func (e *Env) addTask(id protocol.TaskID, name string, input json.RawMessage, parent *line) *task {
	t := &task{env: e, id: id, workflow: name, parent: parent, status: protocol.RunRunning}
	t.addLine(input)
	e.tasks = append(e.tasks, t)
	return t
}

func (t *task) addLine(input json.RawMessage) {
	t.lines = append(t.lines, &line{task: t, createdAt: t.env.now, state: workflow.State{
		RunID: protocol.RunID(uuid.New()), TaskID: t.id, Tenant: cmp.Or(t.env.Tenant, "default"), Input: input, Attempt: 1,
		Logger: t.env.logger(),
	}})
}

func (e *Env) logger() *slog.Logger { return slog.New(slog.NewTextHandler(testLog{e}, nil)) }

type testLog struct{ *Env }

func (l testLog) Write(line []byte) (int, error) { return l.t.Output().Write(line) }

func (t *task) line() *line { return t.lines[len(t.lines)-1] }

// state returns what a worker would read now.
func (t *task) state() workflow.State {
	state := t.line().state
	state.Now, state.Age = t.env.now, t.env.now.Sub(t.line().createdAt)
	for _, op := range t.line().operations {
		state.Operations = append(state.Operations, op.Operation)
	}
	return state
}

// continueAsNew passes the running children on to a new run.
func (t *task) continueAsNew(input json.RawMessage) {
	old := t.line()
	t.addLine(input)
	old.children = slices.DeleteFunc(old.children, func(child *task) bool {
		if child.status.Terminal() || child.cancelling {
			return false
		}
		child.parent, child.inherited = t.line(), true
		t.line().children = append(t.line().children, child)
		return true
	})
}

func (t *task) runnable() bool { return !t.status.Terminal() && t.wait == nil }

// execute does what a worker does with one lease.
func (t *task) execute() {
	e := t.env
	e.t.Helper()
	wf, ok := e.workflows[t.workflow]
	if !ok {
		e.t.Fatalf("child workflow %q is unknown; pass it to workflowtest.New", t.workflow)
	}
	isReadOnly := stepctx.ReadOnlyCheck(func(tool string) bool { return e.tool(tool).linked.Capabilities.ReadOnly })
	ctx := e.Context
	if ctx.Value(stepctx.ReadOnlyKey{}) == nil {
		ctx = context.WithValue(ctx, stepctx.ReadOnlyKey{}, isReadOnly)
	}
	out := workflow.Execute(ctx, wf, t.state(), backend{t, time.Now()})
	if out.Kind == workflow.Succeeded {
		t.checkReplay(out.Result)
	}
	t.misfit = ""
	if name := out.Detail.Signal; name != "" { // the test may send a corrected one
		t.misfit, t.wait = fmt.Sprintf("signal %s does not fit its type: %s", name, out.Detail.Error), &workflow.Awaited{Events: []string{name}}
		return
	}
	if out.Detail.Retrying && t.blocks < maxAttempts {
		t.blocks++
		return
	}
	if out.Detail.Retrying {
		t.reportRetrying(out.Detail.Error)
	}
	if blocked, ok := errors.AsType[*workflow.MismatchError](out.Err); ok && out.Detail.Error != "" {
		e.t.Fatalf("workflow %q would be blocked: %s: %s\n%s", t.workflow, blocked.Reason, out.Detail.Error, out.Detail.Traceback)
	}
	if err := cmp.Or(t.diverged, replay.CodeError(out.Err)); err != nil {
		e.t.Fatalf("workflow %q: %v", t.workflow, err)
	}
	switch {
	case out.Kind == workflow.Over:
	case out.Kind == workflow.Retry && t.line().state.Attempt < maxAttempts:
		t.line().state.Attempt++
	case out.Kind == workflow.Retry && e.hasUndosAtStake():
		t.reportRetrying(out.Err.Error())
	case out.Kind != workflow.Succeeded:
		out.Ending.Undecided = out.Ending.Undecided || out.Kind == workflow.Retry
		t.end(protocol.RunFailed, encode(e.t, storedFailure{out.Ending, out.Err.Error()}), out.Err)
	case len(t.openOperations()) > 0:
		t.wait = &workflow.Awaited{Operations: t.openOperations()}
	case out.Continued:
		t.continueAsNew(out.Result)
	default:
		t.end(protocol.RunSucceeded, out.Result, nil)
	}
}

// storedFailure is what a parent reads of a failed run.
type storedFailure struct {
	workflow.Ending

	Error string `json:"error"`
}

// reportRetrying fails the test for a run that a worker would retry until its error ends.
func (t *task) reportRetrying(cause string) {
	t.env.t.Helper()
	t.env.t.Fatalf("workflow %q would be blocked and retried, because its error is no decision and failing it could start undos. "+
		"If it should fail and undo, return workflow.Fail(err): %s", t.workflow, cause)
}

// checkReplay replays the journal so far. result is nil unless the run has succeeded.
func (t *task) checkReplay(result json.RawMessage) {
	if t.env.SkipReplay || t.diverged != nil {
		return
	}
	out, err := replay.Verify(t.env.Context, t.env.workflows[t.workflow], t.state())
	if err == nil && result != nil && out.Kind != workflow.Over && !bytes.Equal(out.Result, result) {
		err = fmt.Errorf("the result was %s, and is %s on replay", result, out.Result)
	}
	if err != nil {
		t.diverged = fmt.Errorf("not deterministic: %w", err)
	}
}

func (t *task) openOperations() (ids []protocol.OperationID) {
	for _, op := range t.line().operations {
		if !op.Status.Final() {
			ids = append(ids, op.ID)
		}
	}
	return ids
}

func (t *task) deliver(event protocol.Event) {
	t.env.eventID++
	event.ID, event.At = t.env.eventID, t.env.tick()
	t.mailbox = append(t.mailbox, event)
	t.wake()
}

func (t *task) wake() {
	if t.wait == nil {
		return
	}
	if _, _, over := t.arrivals(*t.wait); over {
		t.wait = nil
	}
}

// arrivals returns what has arrived of w, and whether that ends the wait.
func (t *task) arrivals(w workflow.Awaited) (ops []workflow.Operation, events []protocol.Event, over bool) {
	for _, op := range t.line().operations {
		if op.Status.Final() && slices.Contains(w.Operations, op.ID) {
			ops = append(ops, op.Operation)
		}
	}
	for _, name := range w.Events {
		if event, ok := t.nextEvent(name); ok {
			events = append(events, event)
		}
	}
	n := len(ops) + len(events)
	return ops, events, n > 0 && (w.Any || n == len(w.Operations)+len(w.Events))
}

// nextEvent mirrors the SQL function read_events.
func (t *task) nextEvent(name string) (protocol.Event, bool) {
	if name == stepctx.InterruptEvent {
		return protocol.Event{Name: name, At: t.env.now}, t.hasInterrupt()
	}
	if id, ok := strings.CutPrefix(name, "compensated/"); ok {
		child := t.child(protocol.TaskID(id))
		return protocol.Event{Name: name, At: t.env.now, Status: child.status, Effects: child.effectsLeft()}, child.compensated()
	}
	i := slices.IndexFunc(t.mailbox, func(e protocol.Event) bool { return e.Name == name })
	if i < 0 {
		return protocol.Event{}, false
	}
	event := t.mailbox[i]
	if event.Status == protocol.RunFailed || event.Status == protocol.RunCancelled {
		child := t.child(protocol.TaskID(name))
		if child.isStopping() {
			return protocol.Event{}, false
		}
		event.Effects = child.effects()
		event.Data = child.withAgentReport(event.Data)
	}
	return event, true
}

func (t *task) child(id protocol.TaskID) *task {
	children := t.line().children
	return children[slices.IndexFunc(children, func(child *task) bool { return child.id == id })]
}

func (t *task) cancel() { t.end(protocol.RunCancelled, nil, ErrCancelled) }

func (t *task) end(status protocol.RunStatus, data json.RawMessage, err error) {
	if t.status.Terminal() {
		return
	}
	t.status, t.result, t.err, t.endedAt, t.wait = status, data, err, t.env.now, nil
	if l := t.line(); err != nil {
		l.cancelUnsent("", func(*operation) bool { return true })
		l.planCompensation(l)
		for _, child := range l.children {
			child.cancelling = true
		}
		for _, child := range l.children {
			child.cancel()
		}
		t.env.compensate()
	}
	t.tellParent()
}
