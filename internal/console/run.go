package console

import (
	"crypto/rand"
	"errors"
	"slices"

	"github.com/leasehold/leasehold/internal/control/causes"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

type runPage struct {
	frame

	Run   store.RunView
	Steps stepTable
	// Transcript is set for a run of the built-in agent, and for any run whose page of steps has a model call. Otherwise it is nil.
	Transcript *transcript
	// Live is the path of the page's events while the run is live.
	Live string
	// MessageKey is set for a live conversation. It makes a resubmitted form send no second message.
	MessageKey string
	// WaitNotice is set while a conversation's unread messages wait for an operator.
	WaitNotice string
	// Failure is the error message of a failed run.
	Failure string
	// Exception is the last exception that the tool raised in the call that failed the run, or empty.
	Exception string
	// Trace is the URL of the run's trace, or empty.
	Trace    string
	MayRetry bool
	// Family is read only if the run has ended.
	Family     effectTable
	Rejections rejections
}

// resolveRun parses a run id, or else returns the latest run of the task with that id.
func (q *request) resolveRun(text string) (protocol.RunID, error) {
	id, malformed := parseRun(text)
	if malformed == nil || protocol.ValidateTaskID(protocol.TaskID(text)) != nil {
		return id, malformed
	}
	task, err := q.console.Control.GetTask(q.Context(), protocol.TaskID(text))
	if errors.Is(err, protocol.ErrNotFound) {
		return id, malformed
	}
	return task.ActiveRunID, err
}

// run returns the run that the path names.
func (q *request) run() (store.RunView, error) {
	id, err := q.resolveRun(q.PathValue("id"))
	if err != nil {
		return store.RunView{}, err
	}
	return q.console.Control.GetRun(q.Context(), id)
}

func (c *Console) run(q *request) error {
	run, err := q.run()
	if err != nil {
		return err
	}
	p := runPage{frame: q.frame("", "runs"), Run: run, Failure: causes.ErrorText(run.Failure)}
	p.TitleTask = run.TaskID
	converses, err := c.Control.TakesMessages(q.Context(), run)
	if err != nil {
		return err
	}
	if converses {
		p.MessageKey = rand.Text()
		if p.WaitNotice, err = c.waitNotice(q, run); err != nil {
			return err
		}
	}
	if p.Steps, err = c.stepTable(q, run, converses); err != nil {
		return err
	}
	p.Exception = exceptionBehind(p.Failure, p.Steps.Rows)
	if p.Rejections, err = c.rejections(q, append(column(p.Steps.Rows, func(r stepRow) string { return r.Error }), p.Failure)); err != nil {
		return err
	}
	if run.Status.Terminal() {
		if p.Family, err = c.effectsOfEnded(q, run, p.Steps); err != nil {
			return err
		}
		task, err := c.Control.GetTask(q.Context(), run.TaskID)
		if err != nil {
			return err
		}
		p.MayRetry = p.MayAct() && mayRetry(task)
	} else {
		p.Live = livePath(run)
	}
	p.Transcript = newTranscript(run, p.Steps.views)
	if c.Trace != nil {
		p.Trace = c.Trace(run.RunID)
	}
	return q.showNamed("run", p, append(p.Family.tasks(), run.TaskID)...)
}

// effectsOfEnded reads the family's effects for the page of an ended run. The steps of a run that succeeded and has no
// compensation already show its own effects. For such a run, it reads the effects only if the steps include a child and
// the family is small enough for CountEffects. The task's page always lists them.
func (c *Console) effectsOfEnded(q *request, run store.RunView, steps stepTable) (effectTable, error) {
	if run.Status == protocol.RunSucceeded && run.CompensatedBy == nil {
		if !slices.ContainsFunc(steps.Rows, func(r stepRow) bool { return r.Kind == "child" }) {
			return effectTable{}, nil
		}
		if counted, err := c.Control.CountEffects(q.Context(), run); len(counted) == 0 {
			return effectTable{}, err
		}
	}
	return c.effectTable(q, run.TaskID)
}
