package console

import (
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// cancelPage shows what a cancellation would do, with its forms. It is a page of its own, because the plan reads the whole family.
type cancelPage struct {
	frame

	Run  store.RunView
	Plan store.CancelPlan
	// MayKeep is set if a cancellation that keeps the effects would be accepted.
	MayKeep bool
}

func (c *Console) planCancel(q *request) error {
	run, err := q.run()
	if err != nil {
		return err
	}
	if run.Status.Terminal() {
		q.redirect("/runs/" + run.RunID.String())
		return nil
	}
	p := cancelPage{frame: q.frame("Cancel ", "runs"), Run: run}
	p.TitleTask, p.Still = run.TaskID, true
	if p.Plan, err = c.Control.PlanCancel(q.Context(), run.TaskID, false); err != nil {
		return err
	}
	p.MayKeep = run.Compensates == nil && !control.HasLiveAncestor(p.Plan)
	tasks := column(p.Plan.Actions, func(a store.CancelAction) protocol.TaskID { return a.TaskID })
	return q.showNamed("cancel", p, append(tasks, run.TaskID)...)
}

// confirmedRun returns the run that the path names, if the operator has typed the end of its id.
func (q *request) confirmedRun() (protocol.RunID, error) {
	id, err := parseRun(q.PathValue("id"))
	if err == nil && q.PostFormValue("confirm") != tail(id) {
		err = formError{"Confirm: type the last four characters of the run's id, " + tail(id) + "."}
	}
	return id, err
}

func (c *Console) cancelRun(q *request) (string, error) {
	id, err := q.confirmedRun()
	if err != nil {
		return "", err
	}
	return "/runs/" + id.String() + "?done=cancelled", c.Control.CancelRun(q.Context(), id, q.by())
}

func (c *Console) cancelKeepingEffects(q *request) (string, error) {
	id, err := q.confirmedRun()
	if err != nil {
		return "", err
	}
	run, err := c.Control.GetRun(q.Context(), id)
	if err != nil {
		return "", err
	}
	if run.Status.Terminal() { // the task may have another run by now, which the form has not shown
		return "", formError{"The run has already ended."}
	}
	id, err = c.Control.CancelKeepingEffects(q.Context(), run.TaskID, q.by())
	return "/runs/" + id.String() + "?done=kept", err
}
