//go:build suite

package replay_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/pkg/workflow"
)

// Each statement has a path, such as "r.1.0". It is the step id, and names the business intent of a
// call. The paths of nested statements and of children extend it.

// request is what a tool receives.
type request struct {
	Trial, Intent string
	// Amount is 1, unless the code has misread a stored value.
	Amount int
	// Undoable reports that the call has a compensation.
	Undoable bool `json:",omitempty"`
	// Card tells two ways to pay for one intent apart.
	Card string `json:",omitempty"`
}

// report is the result of a run: what the code has seen and believes.
type report struct {
	Trace []string
	// Done has the intents that took effect, Clean the statements that needed no clean-up, and
	// Forgotten the children that were left running.
	Done, Clean, Forgotten []string
	// Undone has the children that succeeded and were then compensated.
	Undone []string
	// Published has the values of Publish.
	Published []string
}

func (r *report) add(other report) {
	r.Trace, r.Done = append(r.Trace, other.Trace...), append(r.Done, other.Done...)
	r.Clean, r.Forgotten = append(r.Clean, other.Clean...), append(r.Forgotten, other.Forgotten...)
	r.Undone, r.Published = append(r.Undone, other.Undone...), append(r.Published, other.Published...)
}

// job is the input of a run.
type job struct {
	Trial, Path string
	Body        []statement
	// Earlier is the report of the run that continued as this one.
	Earlier report
}

var (
	errFlaky   = errors.New("flaky")
	errExpired = errors.New("the offer has expired")
)

type quotaError struct{ left int }

func (quotaError) Error() string { return "over quota" }

// interpreterName is that of the workflow that runs jobs.
const interpreterName = "interpreter"

func interpreter(find func(trial string) *trial) workflow.Workflow {
	interpret := func(ctx context.Context, run *workflow.Run, j job) (report, error) {
		t := find(j.Trial)
		e := &execution{trial: t, root: ctx, run: run, report: j.Earlier, release: t.begin(run.RunID())}
		e.patchAhead = has(j.Body, func(s statement) bool { return s.Kind == "patch" })
		err := e.block(ctx, j.Path, j.Body)
		e.patchAhead = false
		if len(e.collected) > 0 {
			err = errors.Join(append(e.collected, err)...)
		} else if e.next != nil && err == nil {
			e.use("ContinueAsNew")
			return report{}, workflow.ContinueAsNew(job{j.Trial, j.Path + ".n", e.next.Body, e.report})
		}
		if _, stopped := errors.AsType[*workflow.Stopped](err); err != nil && !stopped {
			e.jitterInEachRun("end")
			t.returned(run.RunID(), e.flaked)
		}
		return e.report, err
	}
	return workflow.Define(interpreterName, interpret)
}

// execution interprets a job once.
type execution struct {
	*trial
	root    context.Context
	run     *workflow.Run
	release int

	report    report
	collected []error
	next      *statement
	// flaked has the local steps that have failed in this execution.
	flaked  []string
	jitters int
	// patchAhead reports that this run may yet come to a patch.
	patchAhead bool
}

func (e *execution) block(ctx context.Context, path string, list []statement) error {
	for i, s := range list {
		at := fmt.Sprint(path, ".", i)
		e.jitter()
		if err := e.settle(at, s, e.statement(ctx, at, s)); err != nil {
			return err
		}
	}
	e.jitter()
	return nil
}

// settle does what a statement's OnError says. Like careless code, it does not look for
// *workflow.Stopped.
func (e *execution) settle(path string, s statement, err error) error {
	e.trace(path, describe(err))
	switch {
	case err == nil || s.OnError == "handle":
		return nil
	case s.OnError == "collect":
		e.collected = append(e.collected, err)
		return nil
	case s.OnError == "reword":
		return workflow.Fail(fmt.Errorf("failed (%s)", err.Error()))
	case s.OnError == "fallback" && (s.Kind == "call" || s.Kind == "child") && e.nothingSent(err):
		return e.act(e.root, path+".instead")
	}
	return err
}

// nothingSent reports whether an error says that its call or child has had no effect, and will have none.
func (e *execution) nothingSent(err error) bool {
	_, own := errors.AsType[*afterError](err)
	_, rejected := errors.AsType[*workflow.CallError](err)
	_, childEnded := errors.AsType[*workflow.ChildError](err)
	timedOut := errors.Is(err, context.DeadlineExceeded)
	return !own && (rejected || childEnded || timedOut) && !errors.Is(err, workflow.ErrMayTakeEffect)
}

// afterError is an error of what follows a call or child.
type afterError struct{ err error }

func (e *afterError) Error() string { return "afterwards: " + e.err.Error() }
func (e *afterError) Unwrap() error { return e.err }

func (e *execution) trace(path, seen string) { e.report.Trace = append(e.report.Trace, path+"="+seen) }

// describe names what code can tell about an error.
func describe(err error) string {
	quota, _ := errors.AsType[quotaError](err)
	_, rejected := errors.AsType[*workflow.CallError](err)
	child, childEnded := errors.AsType[*workflow.ChildError](err)
	var facts []string
	for fact, holds := range map[string]bool{
		"ok": err == nil, "flaky": errors.Is(err, errFlaky), "quota": quota.left > 0, "rejected": rejected,
		"timeout": errors.Is(err, context.DeadlineExceeded), "expired": errors.Is(err, errExpired),
		"sent": errors.Is(err, workflow.ErrMayTakeEffect),
	} {
		if holds {
			facts = append(facts, fact)
		}
	}
	if childEnded {
		facts = append(facts, "child-"+string(child.Status))
	}
	return strings.Join(slices.Sorted(slices.Values(facts)), "+")
}

func (e *execution) statement(ctx context.Context, path string, s statement) error {
	id := workflow.StepID(path)
	switch s.Kind {
	case "call":
		return e.call(ctx, path, s)
	case "child":
		return e.child(ctx, path, s)
	case "do":
		return e.do(ctx, path, s)
	case "sleep":
		e.use("Run.Sleep")
		return e.run.Sleep(ctx, id, e.units(float64(s.N)))
	case "signal":
		return e.signal(ctx, path, s)
	case "tell":
		return e.tellParent(ctx, path)
	case "local":
		return e.local(ctx, path, s)
	case "patch":
		return e.patch(ctx, path, s)
	case "typed":
		return e.typed(ctx, path)
	case "cards":
		return e.cards(ctx, path)
	case "reminders":
		return e.reminders(ctx, path)
	case "scope":
		return e.scope(ctx, path, s)
	case "defer":
		return e.withCleanup(ctx, path, s)
	case "group":
		return e.group(ctx, path, s)
	case "continue":
		e.next = &s
		return nil
	}
	if e.repaired.Load() {
		return nil
	}
	return workflow.Fail(errors.New("the program gives up"))
}

// act makes one effect.
func (e *execution) act(ctx context.Context, intent string) error {
	return e.call(ctx, intent, statement{Variant: "quick"})
}

func (e *execution) tool(path string, s statement) (workflow.Tool[request, request], request) {
	tool := workflow.Tool[request, request]{Name: s.Variant}
	if s.Variant == "late" && e.mode != inMemory {
		tool.Hold = workflow.HoldApproval
	}
	if s.Undo != "" {
		tool.Compensate = &workflow.Compensation{Tool: "quick", Request: request{e.name, path + ".undo", 1, false, ""}, Inherited: s.Undo == "inherited"}
	}
	return tool, request{e.name, s.intent(path), 1, s.Undo != "", ""}
}

// intent returns the business intent of the call at path.
func (s statement) intent(path string) string {
	if s.Variant == "once" {
		return sharedIntent
	}
	return path
}

// unlessRepeat returns nil for a RepeatError: another call has already made the effect.
func unlessRepeat(err error) error {
	if _, repeat := errors.AsType[*workflow.RepeatError](err); repeat {
		return nil
	}
	return err
}

const renamed = "-renamed"

// effectID returns the step id of a call or child.
func (e *execution) effectID(path string) workflow.StepID {
	if e.mode == mixed && e.release == 2 {
		path += renamed
	}
	return workflow.StepID(path)
}

func (e *execution) call(ctx context.Context, path string, s statement) (err error) {
	id := e.effectID(path)
	switch tool, req := e.tool(path, s); {
	case s.N == 1:
		e.use("Run.CallAll")
		var results []workflow.Result
		if results, err = e.run.CallAll(ctx, workflow.Call{Step: id, Tool: tool.Name, Request: req, Hold: tool.Hold, Compensate: tool.Compensate}); err == nil {
			err = results[0].Err
		}
	default:
		e.use("Tool.Call")
		_, err = tool.Call(ctx, e.run, id, req)
	}
	if err = unlessRepeat(err); err != nil {
		return err
	}
	e.heal(e.flaked) // their errors are journaled by now, so a replay that runs them again differs
	switch s.After {
	case "compensate":
		e.use("Run.Compensate")
		err = e.run.Compensate(ctx, id)
	case "discharge":
		e.use("Run.Discharge")
		err = e.run.Discharge(ctx, id)
		fallthrough
	default:
		e.report.Done = append(e.report.Done, s.intent(path))
	}
	if err != nil {
		return &afterError{err}
	}
	return nil
}

func (e *execution) child(ctx context.Context, path string, s statement) error {
	e.use("Child.Call")
	got, err := workflow.Child[job, report](interpreterName).Call(ctx, e.run, e.effectID(path), job{Trial: e.name, Path: path, Body: s.Body})
	if err == nil && s.After != "" {
		return e.afterChild(ctx, path, s, got)
	}
	e.report.add(got)
	if _, ended := errors.AsType[*workflow.ChildError](err); ended && s.After == "compensate" {
		if err := unlessEffectsStay(e.run.Compensate(ctx, e.effectID(path))); err != nil {
			return &afterError{err}
		}
	}
	return err
}

// do runs a local step. A flaky one fails until the workflow has returned its error or gone on.
func (e *execution) do(ctx context.Context, path string, s statement) error {
	id := workflow.StepID(path)
	fn := func(ctx context.Context) (json.RawMessage, error) {
		e.use("Progress")
		workflow.Progress(ctx, path)
		switch {
		case e.repaired.Load():
		case s.Variant == "broken":
			return nil, workflow.Fail(errFlaky)
		case s.Variant == "poll", s.Variant == "flaky" && !e.healed(path):
			return nil, fmt.Errorf("%s: %w: %w", path, errFlaky, quotaError{len(path)})
		}
		return json.RawMessage(`{"query":"<é>","n":1e1}`), nil
	}
	var (
		result json.RawMessage
		err    error
	)
	switch {
	case s.Variant == "poll":
		e.use("Step")
		result, err = workflow.Step(ctx, e.run, id, workflow.Policy{Attempts: 3, Backoff: e.unit, MaxBackoff: e.unit}, fn)
	case s.N == 1 && s.Variant != "flaky":
		result, err = e.askModel(ctx, id, map[bool]string{false: s.Variant}[e.repaired.Load()])
	case s.N == 1:
		e.use("Map")
		var results []json.RawMessage
		results, err = workflow.Map(ctx, e.run, id, workflow.Policy{}, []int{0}, func(ctx context.Context, _ int) (json.RawMessage, error) { return fn(ctx) })
		result = slices.Concat(results...)
	default:
		e.use("Do")
		result, err = workflow.Do(ctx, e.run, id, fn)
	}
	e.trace(path, string(result))
	if errors.Is(err, errFlaky) {
		e.flaked = append(e.flaked, path)
	}
	return err
}

type numberRequest = workflow.Signal[workflow.Request[int]]

// signal replies to a request. It waits for a limited time, so that every program ends.
func (e *execution) signal(ctx context.Context, path string, s statement) (err error) {
	ctx, cancel := context.WithTimeout(ctx, e.timeout(path, 2.5))
	defer cancel()
	signal, id, got := numberRequest(s.Variant), workflow.StepID(path), workflow.Request[int]{}
	switch s.N {
	case 0:
		e.use("Signal.Receive")
		got, err = signal.Receive(ctx, e.run, id)
	case 1:
		e.use("Signal.Ask")
		got, err = signal.Ask(ctx, e.run, id, "Which number?").Get(ctx)
	default:
		e.use("Signal.TryReceive")
		got, _, err = signal.TryReceive(ctx, e.run, id)
	}
	e.trace(path, fmt.Sprint(got.Data))
	if err != nil || got.ReplyTo == "" || got.ReplyTo == noReply {
		return err
	}
	if err := workflow.Publish(e.root, e.run, id+".reply", got.ReplyTo, path); err != nil {
		return err
	}
	e.report.Published = append(e.report.Published, path)
	return nil
}

func (e *execution) local(ctx context.Context, path string, s statement) error {
	if s.N != 1 {
		e.use("Publish")
		if err := workflow.Publish(ctx, e.run, workflow.StepID(path+".publish"), "at", path); err != nil {
			return err
		}
		e.report.Published = append(e.report.Published, path)
	}
	if s.N == 0 || e.Body[0].Kind == "reminders" { // they own the checkpoint
		e.use("Now")
		_, err := workflow.Now(ctx, e.run, workflow.StepID(path))
		return err
	}
	e.use("Run.Checkpoint")
	var saved struct{ At string }
	if err := e.run.Checkpoint(ctx, struct{ At string }{path}); err != nil {
		return err
	}
	_, err := e.run.LastCheckpoint(&saved)
	e.trace(path, saved.At)
	return err
}

// patch asks an operator for an effect in release 1, and makes it with a call in release 2.
func (e *execution) patch(ctx context.Context, path string, s statement) (err error) {
	patched := false
	if e.release == 2 {
		e.use("Run.Patched")
		if patched, err = e.run.Patched(ctx, path); err != nil {
			return err
		}
	}
	if patched {
		return e.act(ctx, path)
	}
	// Ask only in deployed mode, or if the statement demands it. In the other modes the question
	// may get no response, or its confirmation may be lost with a cancelled run. Those modes still
	// get here, when a retried run follows one that continued after its error.
	if e.mode != deployed && s.Variant != "ask" {
		tool, req := e.tool(path, statement{Variant: "quick"})
		_, err = tool.Call(ctx, e.run, workflow.StepID(path+".old"), req)
		return err
	}
	_, err = workflow.Signal[int](path).Ask(ctx, e.run, workflow.StepID(path+".ask"), byHand).Get(ctx)
	return err
}

// typed passes a step's result to a call. Release 2 renames the result's field.
func (e *execution) typed(ctx context.Context, path string) (err error) {
	type (
		before struct{ Cents int }
		after  struct{ Amount int }
	)
	id, amount := workflow.StepID(path+".quote"), 0
	if e.release == 1 {
		var quote before
		quote, err = workflow.Do(ctx, e.run, id, func(context.Context) (before, error) { return before{1}, nil })
		amount = quote.Cents
	} else {
		var quote after
		quote, err = workflow.Do(ctx, e.run, id, func(context.Context) (after, error) { return after{1}, nil })
		amount = quote.Amount
	}
	if err == nil {
		_, err = workflow.Tool[request, request]{Name: "quick"}.Call(ctx, e.run, workflow.StepID(path), request{e.name, path, amount, false, ""})
	}
	return err
}

// scope runs a block under a deadline, which falls between two whole units. A loop repeats the block
// with pauses. A nested loop gives each round a shorter deadline of its own.
func (e *execution) scope(ctx context.Context, path string, s statement) error {
	limit, cause, rounds, pause := float64(s.N)+0.5, error(nil), 1, 0.0
	switch s.Variant {
	case "long":
		limit = 1000
	case "cause":
		cause = errExpired
	case "loop":
		rounds, pause = 4, 1
	case "nested":
		limit, rounds, pause = 3.5, 2, 2
	}
	outer, cancel := context.WithTimeoutCause(ctx, e.timeout(path, limit), cause)
	defer cancel()
	if s.Variant == "explicit" {
		outer, cancel = e.withTimeout(ctx, path, limit)
		defer cancel()
	}
	for round := range rounds {
		ctx, at := outer, fmt.Sprint(path, ".l", round)
		if s.Variant == "nested" {
			ctx, cancel = context.WithTimeout(outer, e.timeout(at, 2.5))
			defer cancel()
		}
		// A deadline is durable from the first wait under it.
		err := e.run.Sleep(ctx, workflow.StepID(at+".begin"), 0)
		if err == nil {
			err = e.block(ctx, at, s.Body)
		}
		if err == nil && pause > 0 {
			err = e.run.Sleep(ctx, workflow.StepID(at+".pause"), e.units(pause))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
