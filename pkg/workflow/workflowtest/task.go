package workflowtest

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// maxAttempts is a task's default max_attempts.
const maxAttempts = 10

// task is a task and its active run, as the database would store them.
type task struct {
	env      *Env
	workflow string
	parent   *task

	state   workflow.State
	undo    map[protocol.OperationID]*workflow.Undo
	mailbox []protocol.Event
	// wait is nil unless the run is parked.
	wait *workflow.Awaited
	// diverged is the error of the first replay that took another path.
	diverged error

	status  protocol.RunStatus
	result  json.RawMessage
	err     error
	endedAt time.Time
}

func (e *Env) addTask(id protocol.TaskID, name string, input json.RawMessage, parent *task) *task {
	t := &task{env: e, workflow: name, parent: parent, status: protocol.RunRunning, undo: map[protocol.OperationID]*workflow.Undo{}}
	t.newRun(id, input)
	e.tasks = append(e.tasks, t)
	return t
}

func (t *task) newRun(id protocol.TaskID, input json.RawMessage) {
	t.state = workflow.State{RunID: protocol.RunID(uuid.New()), TaskID: id, Tenant: "default", Input: input, Attempt: 1}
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
	t.state.Now = e.now
	out := workflow.Execute(e.t.Context(), wf, t.state, backend{t})
	if out.Kind == workflow.Succeeded {
		t.checkReplay(out.Result)
	}
	if err := cmp.Or(t.diverged, codeError(out.Err)); err != nil {
		e.t.Fatalf("workflow %q: %v", t.workflow, err)
	}
	switch {
	case out.Kind == workflow.Over:
	case out.Kind == workflow.Retry && t.state.Attempt < maxAttempts:
		t.state.Attempt++
	case out.Kind != workflow.Succeeded:
		t.end(protocol.RunFailed, encode(e.t, map[string]string{"error": out.Err.Error()}), out.Err)
	case len(t.openOperations()) > 0:
		t.wait = &workflow.Awaited{Operations: t.openOperations()}
	case out.Continued:
		t.newRun(t.state.TaskID, out.Result)
	default:
		t.end(protocol.RunSucceeded, out.Result, nil)
	}
}

// checkReplay replays the journal so far. result is nil unless the run has succeeded.
func (t *task) checkReplay(result json.RawMessage) {
	if t.env.SkipReplay || t.diverged != nil {
		return
	}
	state := t.state
	state.Now = t.env.now
	out, err := replay(t.env.t.Context(), t.env.workflows[t.workflow], state)
	if err == nil && result != nil && out.Kind != workflow.Over && !bytes.Equal(out.Result, result) {
		err = fmt.Errorf("the result was %s, and is %s on replay", result, out.Result)
	}
	if err != nil {
		t.diverged = fmt.Errorf("not deterministic: %w", err)
	}
}

func (t *task) openOperations() (ids []protocol.OperationID) {
	for _, op := range t.state.Operations {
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
	for _, op := range t.state.Operations {
		if op.Status.Final() && slices.Contains(w.Operations, op.ID) {
			ops = append(ops, op)
		}
	}
	for _, name := range w.Events {
		if i := slices.IndexFunc(t.mailbox, func(e protocol.Event) bool { return e.Name == name }); i >= 0 {
			events = append(events, t.mailbox[i])
		}
	}
	n := len(ops) + len(events)
	return ops, events, n > 0 && (w.Any || n == len(w.Operations)+len(w.Events))
}

func (t *task) cancel() { t.end(protocol.RunCancelled, nil, ErrCancelled) }

func (t *task) end(status protocol.RunStatus, data json.RawMessage, err error) {
	if t.status.Terminal() {
		return
	}
	t.status, t.result, t.err, t.endedAt = status, data, err, t.env.now
	if t.parent != nil {
		t.parent.deliver(protocol.Event{Name: string(t.state.TaskID), Status: status, Data: data})
	}
	if err == nil {
		return
	}
	for _, child := range t.env.tasks {
		if child.parent == t {
			child.cancel()
		}
	}
	t.compensate()
}

// compensate undoes the effects of a failed or cancelled run, once none of its calls is in flight.
func (t *task) compensate() {
	inFlight := func(op workflow.Operation) bool { return op.Status == protocol.OperationDispatching }
	if t.err == nil || slices.ContainsFunc(t.state.Operations, inFlight) {
		return
	}
	for _, op := range slices.Backward(t.state.Operations) {
		undo := t.undo[op.ID]
		if undo == nil || op.Status != protocol.OperationSucceeded {
			continue
		}
		request, err := workflow.FillCompensation(undo.Request, op.Result)
		if err == nil {
			_, err = t.env.call(undo.Tool, request)
		}
		if err != nil {
			t.env.t.Fatalf("compensation of step %q: %v", op.Step, err)
		}
	}
}
