// Package workflowtest runs workflows in memory, with stubbed tools and a virtual clock.
//
// The clock jumps ahead whenever all runs wait. It does not affect time.Now or code inside a local
// step. After every step the workflow is also replayed from its journal, and a replay that takes
// another path fails the test. Leases, unknown outcomes and data policies are not simulated.
package workflowtest

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// Env runs one task and its children. Set it up, then call [Run] once.
type Env struct {
	// SkipReplay turns off the replay after every step, whose cost is quadratic.
	SkipReplay bool

	t          testing.TB
	start, now time.Time
	workflows  map[string]workflow.Workflow
	stubs      map[string]func(json.RawMessage) (json.RawMessage, error)
	delays     map[string]time.Duration
	approved   map[protocol.StepID]bool
	calls      []Call
	// agenda is ordered by time.
	agenda []action
	// tasks has the task under test first.
	tasks   []*task
	eventID int64
}

type action struct {
	at time.Time
	do func()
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
		t: t, start: time.Unix(0, 0), now: time.Unix(0, 0), workflows: map[string]workflow.Workflow{},
		stubs:  map[string]func(json.RawMessage) (json.RawMessage, error){},
		delays: map[string]time.Duration{}, approved: map[protocol.StepID]bool{},
	}
	for _, wf := range children {
		e.workflows[wf.Name()] = wf
	}
	return e
}

// Stub makes fn answer the calls to a tool, including compensations. An error is a rejection, which
// the workflow gets as a [*workflow.CallError].
func Stub[In, Out any](e *Env, tool string, fn func(In) (Out, error)) {
	e.stubs[tool] = func(request json.RawMessage) (json.RawMessage, error) {
		out, err := fn(decode[In](e.t, "request to "+tool, request))
		return encode(e.t, out), err
	}
}

// Delay keeps each call to a tool in flight for d.
func (e *Env) Delay(tool string, d time.Duration) { e.delays[tool] = d }

// Approve approves the held call of a step. Other held calls stay unsent.
func (e *Env) Approve(step protocol.StepID) { e.approved[step] = true }

// Send sends a signal to the task, the given time after its start.
func Send[T any](e *Env, after time.Duration, signal workflow.Signal[T], data T) {
	event := protocol.Event{Name: string(signal), Data: encode(e.t, data)}
	e.at(e.start.Add(after), func() { e.tasks[0].deliver(event) })
}

// Cancel cancels the task, the given time after its start.
func (e *Env) Cancel(after time.Duration) {
	e.at(e.start.Add(after), func() { e.tasks[0].cancel() })
}

// Calls returns the calls that took effect, in order.
func (e *Env) Calls() []Call { return e.calls }

// Elapsed returns the virtual time that the task took, in whole seconds.
func (e *Env) Elapsed() time.Duration { return e.tasks[0].endedAt.Sub(e.start).Round(time.Second) }

// Run runs the task, its children and its compensations to their end, and returns the task's outcome.
// It fails the test if the task would wait forever, or has not ended after 100,000 executions.
func Run[In, Out any](e *Env, wf workflow.Definition[In, Out], input In) (out Out, err error) {
	e.t.Helper()
	result, err := e.RunJSON(wf, encode(e.t, input))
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
	e.workflows[wf.Name()] = wf
	root := e.addTask("test", wf.Name(), input, nil)
	for executions := 0; executions < maxExecutions; {
		next := slices.IndexFunc(e.tasks, (*task).runnable)
		switch {
		case len(e.agenda) > 0 && (next < 0 || !e.agenda[0].at.After(e.now)):
			a := e.agenda[0]
			if e.agenda = e.agenda[1:]; a.at.After(e.now) {
				e.now = a.at
			}
			a.do()
		case next >= 0:
			e.tasks[next].execute()
			executions++
		case !root.status.Terminal():
			e.t.Fatalf("the workflow waits forever; send its signal or approve its call: %s", e.describeWaits())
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
		if !t.status.Terminal() {
			waits = append(waits, fmt.Sprintf("%s waits for events %q and calls %q", t.workflow, t.wait.Events, t.wait.Operations))
		}
	}
	return strings.Join(waits, "; ")
}

// at schedules do, after the actions with the same time.
func (e *Env) at(at time.Time, do func()) {
	i := sort.Search(len(e.agenda), func(i int) bool { return e.agenda[i].at.After(at) })
	e.agenda = slices.Insert(e.agenda, i, action{at, do})
}

// tick gives each write its own timestamp, as the database does.
func (e *Env) tick() time.Time {
	e.now = e.now.Add(time.Microsecond)
	return e.now
}

// call invokes a tool's stub.
func (e *Env) call(tool string, request json.RawMessage) (json.RawMessage, error) {
	stub, ok := e.stubs[tool]
	if !ok {
		e.t.Fatalf("tool %q has no stub; add one with workflowtest.Stub", tool)
	}
	response, err := stub(request)
	if err != nil {
		return nil, err
	}
	e.calls = append(e.calls, Call{tool, request})
	response, _, err = protocol.ToStorable(response)
	return response, err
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
