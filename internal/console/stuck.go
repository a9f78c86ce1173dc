package console

import (
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

type stuckPage struct {
	frame
	store.StuckRuns
	// Cause is the only kind that the page lists, or empty.
	Cause store.CauseKind
}

func (c *Console) stuck(q *request) error {
	p := stuckPage{frame: q.frame("Stuck", "stuck"), Cause: store.CauseKind(q.URL.Query().Get("cause"))}
	query := store.StuckQuery{Cause: p.Cause, Limit: 5}
	if p.Cause != "" {
		query.Limit = 200
	}
	var err error
	if p.StuckRuns, err = c.Control.StuckRuns(q.Context(), query); err != nil {
		return err
	}
	var tasks []protocol.TaskID
	for _, group := range p.Groups {
		tasks = append(tasks, tasksOfRuns(group.Runs)...)
	}
	return q.showNamed("stuck", p, tasks...)
}

// causeLink returns the link to the page on which an operator sees or removes a run's cause.
func causeLink(r store.RunView, allTenants bool) *tab {
	switch c := r.Cause; {
	case c.Kind == store.CausePaused && c.OperationID != "":
		return &tab{Name: "Open the tools", Href: "/tools"}
	case c.OperationID != "":
		return &tab{Name: "Open the operation", Href: operationPath(c.OperationID)}
	case c.RunID != nil:
		return &tab{Name: "Open the child", Href: "/runs/" + c.RunID.String()}
	case c.HolderRunID != nil:
		return &tab{Name: "Open the run that holds the key", Href: "/runs/" + c.HolderRunID.String()}
	case c.Kind == store.CauseNoWorker && allTenants:
		return &tab{Name: "Open the fleet", Href: "/fleet"}
	case c.Kind == store.CausePaused && allTenants:
		return &tab{Name: "Open the overview", Href: "/overview#queues"}
	}
	return nil
}

// causeTone returns the CSS class that colours a cause: "bad" if something is broken, "calm" if the run only waits for
// a limit, and "warn" for any other wait.
func causeTone(kind store.CauseKind) string {
	switch kind { //nolint:exhaustive // the other kinds are faults
	case store.CauseLimit:
		return "calm"
	case store.CauseApproval, store.CauseQuestion, store.CausePaused, store.CauseChild, store.CauseOverlap:
		return "warn"
	}
	return "bad"
}

// runDuration returns how long a run took, or has taken so far.
func runDuration(r store.RunView) string {
	if r.FinishedAt != nil {
		return span(r.FinishedAt.Sub(r.CreatedAt))
	}
	return span(time.Since(r.CreatedAt))
}
