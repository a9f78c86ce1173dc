package console

import (
	"cmp"
	"fmt"
	"net/url"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/db/dbquery"
)

const defaultWindow = "24h"

// windows are the choices of the overview's window. Each is also a choice of the run list's age filter.
var windows = []struct{ value, name string }{{"1h", "1 hour"}, {defaultWindow, "24 hours"}, {"168h", "7 days"}}

// workflowTable is the overview's summary of runs by workflow.
type workflowTable struct {
	dbquery.WorkflowSummary

	Rows    []workflowRow
	Windows []tab
	// Window is the display text of the chosen window.
	Window string
}

type workflowRow struct {
	dbquery.WorkflowStats

	// Counts has a link to the runs of each status.
	Counts []statusLink
	// FailureRate is empty if no run has succeeded or failed.
	FailureRate string
}

type statusLink struct{ Status, Count, Href string }

func (c *Console) workflowTable(q *request) (t workflowTable, err error) {
	since := cmp.Or(q.URL.Query().Get("since"), defaultWindow)
	window, err := control.ParseDuration("since", since)
	if err != nil {
		return t, err
	}
	t.Window = span(window)
	for _, w := range windows {
		t.Windows = append(t.Windows, tab{Name: w.name, Href: "/overview?since=" + w.value, On: w.value == since})
		if w.value == since {
			t.Window = w.name
		}
	}
	if t.WorkflowSummary, err = c.Control.Workflows(q.Context(), window); err != nil {
		return t, err
	}
	for _, w := range t.Workflows {
		link := func(status string, n int64, live bool) statusLink {
			v := url.Values{"workflow": {w.Workflow}, "status": {status}}
			if !live {
				v.Set("since", since)
			}
			return statusLink{capitalize(status), atLeast(n, live && t.LivePartial && n > 0), "/runs?" + v.Encode()}
		}
		t.Rows = append(t.Rows, workflowRow{WorkflowStats: w, FailureRate: failureRate(w), Counts: []statusLink{
			link("pending", w.Pending, true), link("running", w.Running, true),
			link("succeeded", w.Succeeded, false), link("failed", w.Failed, false), link("cancelled", w.Cancelled, false),
		}})
	}
	return t, nil
}

// failureRate leaves out cancelled runs. It shows 0 % and 100 % only if they are exact.
func failureRate(w dbquery.WorkflowStats) string {
	switch {
	case w.Failed+w.Succeeded == 0:
		return ""
	case w.Failed == 0:
		return "0 %"
	case w.Succeeded == 0:
		return "100 %"
	}
	return fmt.Sprintf("%.1f %%", min(max(100*float64(w.Failed)/float64(w.Failed+w.Succeeded), 0.1), 99.9))
}
