// Package runcheck replays live runs against code that is about to be deployed, and groups the runs that do not fit. It
// runs no step's function, calls no model, and has no means to write or send. Its memory does not grow with the number
// of runs.
//
// It does not see what the code does after the end of a journal, the values of encrypted fields, or an effect that has
// moved to another run. It does not mask sensitive values in its report: package control does that.
package runcheck

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/replay"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/pkg/workflow/compensation"
	"github.com/leasehold/leasehold/pkg/workflow/plan"
)

const (
	// A replay may take baseTimeout, plus entryTimeout for each journal entry. baseTimeout leaves room for the 10 s
	// that package apphost may wait for a Python app to request a recorded step.
	baseTimeout  = 30 * time.Second
	entryTimeout = 5 * time.Millisecond
	// maxBreakdowns is how many replays of one workflow may hang, or crash the Python app. After that, the workflow's other runs are
	// not replayed. Each hang costs a whole timeout, and a hang of a Go workflow also leaks a goroutine.
	maxBreakdowns = 3
)

// Code is a release.
type Code struct {
	Workflows []workflow.Workflow
	// App is nil if there is none.
	App *App
}

// Recorded is a live run.
type Recorded struct {
	replay.Export

	// Allowed is the mismatch that an operator has let the run continue past.
	Allowed protocol.Mismatch
	Age     time.Duration
}

// Source reads what a replay may need beyond the [Recorded] run.
type Source interface {
	// Request returns an operation's request as it is stored.
	Request(ctx context.Context, id protocol.OperationID) (json.RawMessage, error)
	// WriterShape returns the fields of the type that wrote a run's input, or nil if they are not known.
	WriterShape(ctx context.Context, run protocol.RunID) ([]string, error)
	// ResultShape is the same for a child's result.
	ResultShape(ctx context.Context, child protocol.TaskID) ([]string, error)
	// ProtectedFields returns the JSON Pointers that have a data rule in a tool's requests.
	ProtectedFields(ctx context.Context, tool string) ([]string, error)
}

// Checker collects the findings of one check. It is safe for concurrent use.
type Checker struct {
	source Source
	linked map[string]workflow.Workflow
	app    *appProcess
	// slots has an element for each admitted replay that is not stalled.
	slots chan struct{}

	mu         sync.Mutex // guards the fields below
	tally      tally
	breakdowns map[string]int
	// withFindings has the workflows of which a run was not found to fit.
	withFindings map[string]bool
}

// New returns a Checker, which must be closed. It starts the app only when a run needs it.
func New(code Code, source Source) *Checker {
	c := &Checker{
		source: source, linked: map[string]workflow.Workflow{}, slots: make(chan struct{}, Concurrency),
		breakdowns: map[string]int{}, withFindings: map[string]bool{},
	}
	for _, wf := range code.Workflows {
		c.linked[wf.Name()] = wf
	}
	if code.App != nil {
		c.app = &appProcess{App: *code.App}
	}
	return c
}

// Close stops the app.
func (c *Checker) Close() {
	if c.app != nil {
		c.app.stop()
	}
}

// IsBuiltIn reports whether a workflow is Leasehold's own, which a user's deploy does not change.
func (c *Checker) IsBuiltIn(name string) bool {
	return name == plan.Name || name == compensation.Name || name == agent.Name && c.linked[name] == nil
}

// Check adds a run to the report. An error means that the check cannot go on.
func (c *Checker) Check(ctx context.Context, run Recorded) error {
	if run.Format != replay.ExportFormat {
		return fmt.Errorf("run %s is stored in format %d: use the program of a newer release", run.RunID, run.Format)
	}
	found, err := c.examine(ctx, run)
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tally.add(run, found)
	if found.verdict != "" {
		c.withFindings[run.Workflow] = true
	}
	return nil
}

// Report returns the findings so far.
func (c *Checker) Report() Report {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.tally.report()
}

func (c *Checker) examine(ctx context.Context, run Recorded) (finding, error) {
	wf, linked := c.linked[run.Workflow]
	switch {
	case !linked && c.app == nil:
		return newFinding(MissingWorkflow, "this program has no such workflow. If a Python app has it, pass --app"), nil
	case !linked && !c.app.has(run.Workflow):
		return newFinding(MissingWorkflow, "neither the app nor this program has such a workflow"), nil
	}
	attempt := func(wf workflow.Workflow) (finding, error) {
		if c.countBreakdowns(run.Workflow, 0) >= maxBreakdowns {
			return newFinding(CannotTell, "the run was not replayed, because other replays of its workflow hung or ended the app"), nil
		}
		return c.replay(ctx, wf, run)
	}
	var found finding
	var err error
	if linked {
		found, err = attempt(wf)
	} else {
		found, err = c.app.replay(ctx, run.Workflow, attempt)
	}
	if broke, ok := errors.AsType[breakdownError](err); ok {
		c.countBreakdowns(run.Workflow, 1)
		return newFinding(CannotTell, string(broke)), nil
	}
	return found, err
}

func (c *Checker) countBreakdowns(name string, more int) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.breakdowns[name] += more
	return c.breakdowns[name]
}

// breakdownError ends a replay without a verdict.
type breakdownError string

func (e breakdownError) Error() string { return string(e) }

const (
	errHangs   breakdownError = "the replay did not end in time"
	errAppGone breakdownError = "the app ended during the replay"
)

func (c *Checker) replay(parent context.Context, wf workflow.Workflow, run Recorded) (finding, error) {
	// Conversations are replayed by the agent's code. It has no model here.
	ctx, interrupt := context.WithCancelCause(agent.WithConfig(parent, agent.Config{}))
	defer interrupt(nil)
	b := &backend{ReadOnly: replay.ReadOnly{Adopts: true}, ctx: ctx, interrupt: interrupt, source: c.source, run: run}
	state := run.State()
	state.Allowed = run.Allowed
	state.Age = run.Age
	state.Seal = b.seal
	// Use a timer instead of a deadline on ctx, which the engine would mistake for a timeout that the workflow has set.
	limit := time.NewTimer(baseTimeout + time.Duration(len(run.Journal))*entryTimeout)
	defer limit.Stop()
	done := make(chan workflow.Outcome, 1)
	go func() { done <- replay.Run(ctx, wf, state, b) }()
	select {
	case out := <-done:
		if parent.Err() != nil {
			return finding{}, context.Cause(parent)
		}
		return judge(out, b.progress, context.Cause(ctx))
	case <-limit.C:
		return finding{}, errHangs
	case <-parent.Done():
		return finding{}, context.Cause(parent)
	}
}
