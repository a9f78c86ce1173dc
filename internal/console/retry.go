package console

import (
	"errors"
	"slices"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/text/textfmt"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// retryOffer is the retry form of a finished task. It posts the options that its plan was made with.
type retryOffer struct {
	store.RetryPlan

	Task  protocol.TaskID
	Run   protocol.RunID
	Fresh bool
	// Chosen has the ids of the ticked steps, or is nil until the operator has chosen. The form always submits an extra
	// empty value, so Chosen is not nil if the operator ticks no step.
	Chosen []string
	// Compensated reports that the task cannot resume.
	Compensated bool
	// Names has the display names of the tasks on the page.
	Names names
	// Risk says why the retry needs the permission to repeat effects, if it does.
	Risk string
}

// IsChosen reports whether the operator has ticked a step.
func (o retryOffer) IsChosen(id protocol.StepID) bool { return slices.Contains(o.Chosen, string(id)) }

// Command returns the same retry for the CLI. It leaves out --repeat-effects, so that the CLI lists the risk first.
func (o retryOffer) Command() string {
	return textfmt.RetryCommand{Task: o.Task, Fresh: o.Fresh, Steps: control.ChosenSteps(o.Chosen)}.String()
}

// mayRetry reports whether the task's latest run has ended and is not archived.
func mayRetry(task store.TaskView) bool {
	return task.Status.Terminal() && task.ArchivedAt == nil && task.PurgedAt == nil
}

// offerRetry returns nil unless the operator has asked for a retry, because planning one reads the whole family.
func (q *request) offerRetry(task store.TaskView) (o *retryOffer, err error) {
	if !slices.ContainsFunc([]string{"retry", "fresh", "repeat"}, q.URL.Query().Has) {
		return nil, nil
	}
	o = &retryOffer{Task: task.TaskID, Run: task.ActiveRunID, Fresh: q.URL.Query().Has("fresh"), Chosen: q.URL.Query()["repeat"]}
	plan := func(repeatEffects bool) (store.RetryPlan, error) {
		return q.console.Control.PlanRetry(q.Context(), store.RetryTask{
			TaskID: o.Task, Fresh: o.Fresh, RepeatEffects: repeatEffects, Steps: control.ChosenSteps(o.Chosen),
		})
	}
	o.RetryPlan, err = plan(false)
	if o.Refusal == "compensated" {
		o.Fresh, o.Compensated = true, true
		o.RetryPlan, err = plan(false)
	}
	if o.Refusal != "" && o.Refusal != "unclear" {
		o.Risk = o.Message
		o.RetryPlan, err = plan(true)
	}
	return o, err
}

func (c *Console) retryTask(q *request) (string, error) {
	r := store.RetryTask{
		TaskID: protocol.TaskID(q.PostFormValue("task")), Actor: q.by(), Fresh: q.PostFormValue("fresh") != "",
		RepeatEffects: q.PostFormValue("repeat_effects") != "", KeepSignals: q.PostFormValue("keep_signals") != "",
	}
	r.Steps = control.ChosenSteps(q.PostForm["step"])
	task, err := c.Control.GetTask(q.Context(), r.TaskID)
	if err != nil {
		return "", err
	}
	if listed := q.PostFormValue("run"); listed != "" && listed != task.ActiveRunID.String() {
		return "", formError{"The task was retried after this list was made. Reload its page."}
	}
	run, err := c.Control.RetryTask(q.Context(), r)
	var effects *store.EffectsExistError
	if errors.As(err, &effects) {
		return "", formError{"A fresh run would repeat effects: " + effects.Error() +
			". Resume instead, or allow repeating them."}
	}
	if err != nil {
		return "", err
	}
	return "/runs/" + run.String() + "?done=retried", nil
}
