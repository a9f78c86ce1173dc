// Package workflowtest runs workflows in memory, with stubs or real function tools, and a virtual clock.
//
// The clock jumps ahead whenever all runs wait. It does not affect time.Now or code inside a local
// step. After every step the workflow is also replayed from its journal, and a replay that takes
// another path fails the test. So does a run that a worker would block.
//
// Leases, queues, concurrency keys and data policies are not simulated.
package workflowtest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/engine"
	"github.com/leasehold/leasehold/pkg/internal/reply"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// Env runs one task and its children. Set it up, then call [Run] once.
type Env struct {
	// SkipReplay turns off the replay after every step, whose cost is quadratic.
	SkipReplay bool
	// FuncTools treats the errors of stubs like those of a function tool: only functool.Reject is a
	// rejection, and functool.NotExecuted causes a resend. Any other error or a panic leaves the outcome unknown; see [Reconcile].
	FuncTools bool
	// Context is the parent of the workflow's context. It defaults to the test's context. Set it to supply values, such
	// as the models of agent.WithConfig.
	Context context.Context
	// Edition selects nothing. It must be 0 or 2.
	Edition int
	// Tenant is that of the task. Empty means "default".
	Tenant string

	t          testing.TB
	start, now time.Time
	workflows  map[string]workflow.Workflow
	tools      map[string]*tool
	approved   map[protocol.StepID]bool
	denied     map[protocol.StepID]bool
	calls      []Call
	// agenda has the scheduled actions, ordered by virtual time.
	agenda []action
	// tasks has the task under test first.
	tasks   []*task
	eventID int64
	// requests has the data of each delivered request, by the name of its reply.
	requests map[string]json.RawMessage
	// compensations are the unfinished ones.
	compensations []*compensation
	// holders has the calls that hold each once_within intent, oldest first. repeats wait for an intent.
	holders map[string][]*operation
	repeats []*operation
	// resumptions has the state of each resumable call that has not ended.
	resumptions map[protocol.OperationID]*resumption
	lostCalls   map[protocol.OperationID]*lostCall
	// inStub is set while a stub or a tool runs.
	inStub bool
}

type action struct {
	at time.Time
	do func()
	// task and wait are set if the action is the timeout of that task's wait. The action is dropped if the wait has already ended.
	task *task
	wait *workflow.Awaited
}

// Call is a request that a stub accepted.
type Call struct {
	Tool    string
	Request json.RawMessage
}

// ErrCancelled is what [Run] returns after [Env.Cancel].
var ErrCancelled = errors.New("run was cancelled")

// New returns an environment that can start the given workflows as children.
func New(t testing.TB, children ...workflow.Workflow) *Env {
	t.Helper()
	e := &Env{
		Context: t.Context(), t: t, start: time.Unix(0, 0), now: time.Unix(0, 0), workflows: map[string]workflow.Workflow{},
		tools: map[string]*tool{}, approved: map[protocol.StepID]bool{}, holders: map[string][]*operation{},
		requests: map[string]json.RawMessage{}, resumptions: map[protocol.OperationID]*resumption{}, denied: map[protocol.StepID]bool{},
		lostCalls: map[protocol.OperationID]*lostCall{},
	}
	for _, wf := range children {
		e.workflows[wf.Name()] = wf
	}
	return e
}

// Stub makes fn answer the calls to a tool, including compensations. Without [Env.FuncTools], any
// error is a rejection, which the workflow gets as a [*workflow.CallError].
func Stub[In, Out any](e *Env, tool string, fn func(In) (Out, error)) {
	e.tool(tool).stub = untyped(e, tool, fn)
}

// Reconcile makes fn resolve each unknown call to a tool after the given time, as a query or an operator does. If fn returns
// functool.InProgress, it is called again later. Any other error means that the call had no effect.
// Without Reconcile, an unknown call stays unknown, unless the options of a tool from [Env.UseTools] allow a resend.
func Reconcile[In, Out any](e *Env, tool string, after time.Duration, fn func(In) (Out, error)) {
	e.tool(tool).reconcile, e.tool(tool).reconcileAfter = untyped(e, tool, fn), after
}

func untyped[In, Out any](e *Env, tool string, fn func(In) (Out, error)) func(json.RawMessage) (json.RawMessage, error) {
	return func(request json.RawMessage) (json.RawMessage, error) {
		out, err := fn(decode[In](e.t, "request to "+tool, request))
		return encode(e.t, out), err
	}
}

// Delay keeps each call to a tool in flight for d.
func (e *Env) Delay(tool string, d time.Duration) { e.tool(tool).delay = d }

// Backlog keeps each call to a tool unsent for d. A timeout or a select can cancel it meanwhile.
func (e *Env) Backlog(tool string, d time.Duration) { e.tool(tool).backlog = d }

// Slots limits how many calls to a tool are in flight. The others stay unsent.
func (e *Env) Slots(tool string, n int) { e.tool(tool).slots = n }

// Approve approves the held call of a step. Other held calls stay unsent.
func (e *Env) Approve(step protocol.StepID) { e.approved[step] = true }

// ApproveTool approves all held calls of a tool. Use it for the calls of an agent, whose step ids are generated.
func (e *Env) ApproveTool(tool string) { e.tool(tool).approved = true }

// Deny denies the held call of a step, as an operator does. The workflow gets a [*workflow.CallError].
func (e *Env) Deny(step protocol.StepID) { e.denied[step] = true }

// DenyTool denies all held calls of a tool, except those of [Env.Approve].
func (e *Env) DenyTool(tool string) { e.tool(tool).denied = true }

// Send sends a signal to the task, the given time after its start.
func Send[T any](e *Env, after time.Duration, signal workflow.Signal[T], data T) {
	event := protocol.Event{Name: string(signal), Data: encode(e.t, data)}
	e.at(e.start.Add(after), func() { e.tasks[0].deliver(event) })
}

// Request sends a [workflow.Request] to the task, the given time after the task's start. It returns the name of the
// reply, for [Published]. Requests with the same signal and key are delivered once. If their data differs, the test
// fails.
func Request[T any](e *Env, after time.Duration, signal workflow.Signal[workflow.Request[T]], key string, data T) string {
	request := reply.NewRequest(string(signal), key, encode(e.t, data))
	e.at(e.start.Add(after), func() {
		switch first, repeated := e.requests[request.ReplyTo]; {
		case !repeated:
			e.requests[request.ReplyTo] = request.Data
			e.tasks[0].deliver(protocol.Event{Name: string(signal), Data: encode(e.t, request)})
		case !bytes.Equal(first, request.Data):
			e.t.Fatalf("the key %q of signal %s was already used with other data", key, signal)
		}
	})
	return request.ReplyTo
}

// Cancel cancels the task, the given time after its start.
func (e *Env) Cancel(after time.Duration) {
	e.at(e.start.Add(after), func() { e.tasks[0].cancel() })
}

// Calls returns the calls that took effect, in order.
func (e *Env) Calls() []Call { return e.calls }

// Published returns the values that the task has published under a name, oldest first. Call it after [Run].
func Published[T any](e *Env, name string) (values []T) {
	e.t.Helper()
	type step struct {
		Publish string
		Do      json.RawMessage
	}
	for _, l := range e.tasks[0].lines {
		for _, entry := range l.state.Journal {
			if s := decode[step](e.t, "journal", entry.Payload); s.Publish == name {
				data, err := protocol.FromStorable(s.Do)
				if err != nil {
					e.t.Fatal(err)
				}
				values = append(values, decode[T](e.t, "value "+name, data))
			}
		}
	}
	return values
}

// Elapsed returns the virtual time that the task took, in whole seconds. In a stub, it returns the time so far.
func (e *Env) Elapsed() time.Duration {
	end := e.tasks[0].endedAt
	if e.inStub || end.IsZero() {
		end = e.now
	}
	return end.Sub(e.start).Round(time.Second)
}

// Run runs the task, its children and its compensations to their end, and returns the task's outcome.
// It fails the test if the task would wait forever, as for a model that always fails, or has not ended after 100,000 executions.
func Run[In, Out any](e *Env, wf workflow.Definition[In, Out], input In) (out Out, err error) {
	e.t.Helper()
	result, err := e.RunJSON(wf, encode(e.t, input))
	if err != nil {
		return out, err
	}
	return decode[Out](e.t, "result", result), nil
}

// Retry does what `leasehold task retry` does after [Run] has returned an error, and runs the task
// to its end again. If the command would refuse, the error wraps [protocol.ErrOpenOperations] or
// [protocol.ErrNotAllowed]. A run that would be blocked fails the test.
func Retry[Out any](e *Env) (out Out, err error) {
	e.t.Helper()
	return retry[Out](e, nil)
}

// RetrySteps is [Retry] with --step for each of the steps. Without any, it repeats no unclear step.
func RetrySteps[Out any](e *Env, steps ...workflow.StepID) (out Out, err error) {
	e.t.Helper()
	return retry[Out](e, append([]workflow.StepID{}, steps...))
}

func retry[Out any](e *Env, named []workflow.StepID) (out Out, err error) {
	e.t.Helper()
	if len(e.tasks) == 0 || e.tasks[0].err == nil {
		e.t.Fatal("only a task that has failed or was cancelled can be retried")
	}
	if err := e.tasks[0].retry(named); err != nil {
		return out, err
	}
	result, err := e.runTasks()
	if err != nil {
		return out, err
	}
	return decode[Out](e.t, "result", result), nil
}

const maxExecutions = 100_000

// RunJSON is [Run] for a workflow without types, such as a plan.
func (e *Env) RunJSON(wf workflow.Workflow, input json.RawMessage) (json.RawMessage, error) {
	e.t.Helper()
	if len(e.tasks) > 0 {
		e.t.Fatal("an Env runs one task; call workflowtest.New again")
	}
	if e.Edition != 0 && e.Edition != 2 {
		e.t.Fatalf("Env.Edition is %d, but %s", e.Edition, engine.OneEdition)
	}
	e.workflows[wf.Name()] = wf
	e.addTask("test", wf.Name(), input, nil)
	return e.runTasks()
}

func (e *Env) runTasks() (json.RawMessage, error) {
	e.t.Helper()
	root := e.tasks[0]
	for executions := 0; executions < maxExecutions; {
		e.repeats = slices.DeleteFunc(e.repeats, e.decideRepeat)
		next := slices.IndexFunc(e.tasks, (*task).runnable)
		switch {
		case len(e.agenda) > 0 && (next < 0 || !e.agenda[0].at.After(e.now)):
			a := e.agenda[0]
			e.agenda = e.agenda[1:]
			if a.task != nil && a.task.wait != a.wait {
				continue
			}
			if a.at.After(e.now) {
				e.now = a.at
			}
			a.do()
		case next >= 0:
			e.tasks[next].execute()
			executions++
			e.checkOutage(e.tasks[next])
		case !root.status.Terminal():
			e.t.Fatalf("the workflow waits forever; send its signal, or approve or reconcile its call: %s", e.describeWaits())
		case root.err != nil:
			return nil, root.err
		default:
			return protocol.FromStorable(root.result)
		}
	}
	e.t.Fatalf("the workflow has not ended after %d executions; use Env.Cancel to end it", maxExecutions)
	return nil, nil
}

func (e *Env) describeWaits() string {
	var waits []string
	for _, t := range e.tasks {
		if t.misfit != "" && !t.status.Terminal() {
			waits = append(waits, t.workflow+" is blocked, because "+t.misfit)
		} else if !t.status.Terminal() {
			waits = append(waits, fmt.Sprintf("%s waits for events %q and calls %q", t.workflow, t.wait.Events, t.wait.Operations))
		}
	}
	return strings.Join(waits, "; ")
}

// at schedules do, after the actions with the same time.
func (e *Env) at(at time.Time, do func()) { e.schedule(action{at: at, do: do}) }

func (e *Env) schedule(a action) {
	i := sort.Search(len(e.agenda), func(i int) bool { return e.agenda[i].at.After(a.at) })
	e.agenda = slices.Insert(e.agenda, i, a)
}

// tick gives each write its own timestamp, as the database does.
func (e *Env) tick() time.Time {
	e.now = e.now.Add(time.Microsecond)
	return e.now
}

func encode[T any](t testing.TB, value T) json.RawMessage {
	t.Helper()
	raw, err := json.Marshal(value)
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

func decode[T any](t testing.TB, what string, raw json.RawMessage) (value T) {
	t.Helper()
	if err := json.Unmarshal(raw, &value); err != nil {
		t.Fatalf("%s: %v", what, err)
	}
	return value
}
