package console

import (
	"crypto/rand"
	"errors"

	"github.com/leasehold/leasehold/internal/control/causes"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

type runPage struct {
	frame

	Run   store.RunView
	Steps stepTable
	// Transcript is nil for a run without model calls, except the built-in agent's.
	Transcript *transcript
	// Live is the path of the page's events while the run is live.
	Live string
	// MessageKey is set for a live conversation. It makes a resubmitted form send no second message.
	MessageKey string
	// WaitNotice is set while a conversation's unread messages wait for an operator.
	WaitNotice string
	// Failure is the error message of a failed run.
	Failure string
	// Exception is that of the tool whose call has failed the run, or empty.
	Exception string
	// Trace is the URL of the run's trace, or empty.
	Trace    string
	MayRetry bool
	// Family is read only if the run has failed, was cancelled or has a compensation.
	Family store.TaskEffects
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
	p := runPage{frame: q.frame(taskName(run.TaskID), "runs"), Run: run, Failure: causes.ErrorText(run.Failure)}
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
	if run.Status.Terminal() {
		if run.Status != protocol.RunSucceeded || run.CompensatedBy != nil {
			if p.Family, err = c.Control.TaskEffects(q.Context(), run.TaskID); err != nil {
				return err
			}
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
	q.show(200, "run", p)
	return nil
}
