package console

import (
	"fmt"
	"net/url"
	"strconv"
	"time"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// waterfallCells is the width of a bar's viewBox in run.html.
const waterfallCells = 200

// stepTable is a page of a run's steps.
type stepTable struct {
	Rows  []stepRow
	views []store.StepView
	Total int
	Tabs  []tab
	// Axis labels the start, middle and end of the bars with the time since the run was created.
	Axis []string
	// First, Previous, Next and Last link to other pages, or are empty.
	First, Previous, Next, Last string
}

type stepRow struct {
	store.StepView
	control.CallDetail

	Name, Duration string
	Offset, Width  int
	Expanded       bool
}

// stepTable reads the page of steps that the URL names. The default is the first page, or with latest the last.
func (c *Console) stepTable(q *request, run store.RunView, latest bool) (t stepTable, err error) {
	v := q.URL.Query()
	query := store.StepQuery{StepID: protocol.StepID(v.Get("step")), Status: store.StepStatus(v.Get("status"))}
	if query.After, err = strconv.Atoi(v.Get("after")); err != nil && v.Has("after") {
		return t, formError{"After must be a step number."}
	}
	page, err := c.Control.RunSteps(q.Context(), run.RunID, query)
	if latest && page.More && query == (store.StepQuery{}) && !v.Has("after") {
		query.After = page.Total() - control.DefaultStepPage
		page, err = c.Control.RunSteps(q.Context(), run.RunID, query)
	}
	if err != nil {
		return t, err
	}
	calls, err := c.Control.CallDetails(q.Context(), page.Steps)
	if err != nil {
		return t, err
	}
	t.views, t.Total = page.Steps, page.Total()
	axis := control.NewWaterfall(page.Steps)
	for _, st := range page.Steps {
		row := stepRow{StepView: st, CallDetail: calls[st.OperationID], Name: control.StepName(st), Expanded: query.StepID != ""}
		row.Offset, row.Width = axis.Bar(st, waterfallCells)
		if !st.StartedAt.IsZero() {
			row.Duration = preciseSpan(control.StepDuration(st))
		}
		t.Rows = append(t.Rows, row)
	}
	if start := axis.Start.Sub(run.CreatedAt); !axis.Start.IsZero() {
		t.Axis = []string{preciseSpan(start), preciseSpan(start + axis.Length/2), preciseSpan(start + axis.Length)}
	}
	t.addLinks(q.URL.Path, query, page)
	return t, nil
}

func (t *stepTable) addLinks(path string, q store.StepQuery, page store.StepPage) {
	link := func(status store.StepStatus, after int) string {
		return path + "?" + url.Values{"status": {string(status)}, "after": {strconv.Itoa(max(after, 0))}}.Encode()
	}
	t.Tabs = []tab{{fmt.Sprint("all ", t.Total), link("", 0), q.Status == "" && q.StepID == ""}}
	for _, status := range store.StepStatuses() {
		if n := page.Counts[status]; n > 0 {
			t.Tabs = append(t.Tabs, tab{fmt.Sprint(stepTabName(status, page), " ", n), link(status, 0), status == q.Status})
		}
	}
	// Step numbers give the position of a page only in the unfiltered list.
	if q.After > 0 {
		t.First = link(q.Status, 0)
		if q.Status == "" {
			t.Previous = link("", q.After-control.DefaultStepPage)
		}
	}
	if page.More {
		t.Next = link(q.Status, page.Steps[len(page.Steps)-1].Number)
		if q.Status == "" {
			t.Last = link("", t.Total-control.DefaultStepPage)
		}
	}
}

// stepTabName returns the label of a status tab. The tab of unknown steps also lists the calls that are shown as "in progress".
func stepTabName(status store.StepStatus, page store.StepPage) string {
	jobs := 0
	for _, st := range page.Steps {
		if st.InProgress && st.Status == status {
			jobs++
		}
	}
	switch jobs {
	case 0:
		return word(status)
	case page.Counts[status]:
		return control.InProgress
	}
	return "in progress or unknown"
}

// preciseSpan is span with fractions of a second below one minute.
func preciseSpan(d time.Duration) string {
	if d >= time.Second && d < time.Minute {
		return fmt.Sprintf("%.2f s", d.Seconds())
	}
	return span(d)
}
