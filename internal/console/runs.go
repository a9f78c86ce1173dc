package console

import (
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// tab is a link that filters a list by state.
type tab struct {
	Name, Href string
	On         bool
}

// tabsOf returns a tab for each state. The tabs keep the other filters.
func (q *request) tabsOf(key string, states ...string) []tab {
	now := q.URL.Query().Get(key)
	var out []tab
	for _, s := range append([]string{""}, states...) {
		v := url.Values{}
		for k, list := range q.URL.Query() {
			if k != "before" && k != "id" && k != "done" && k != key && list[0] != "" {
				v[k] = list
			}
		}
		name := "all"
		if s != "" {
			v.Set(key, s)
			name = word(s)
		}
		href := q.URL.Path
		if len(v) > 0 {
			href += "?" + v.Encode()
		}
		out = append(out, tab{name, href, s == now})
	}
	return out
}

type runsPage struct {
	frame

	Tabs     []tab
	Filter   store.RunQuery
	Since    string
	Children string
	Sinces   []string
	Table    runTable
	Partial  bool
	Next     string
	Narrowed bool
	Bulk     []tab
}

// sinces are the choices of the run list's age filter.
var sinces = []string{"15m", "1h", "24h", "168h"}

// runFilterValues returns the URL's parameters that filter runs.
func (q *request) runFilterValues() url.Values {
	v := q.URL.Query()
	maps.DeleteFunc(v, func(name string, values []string) bool {
		return strings.Join(values, "") == "" || !slices.Contains([]string{"status", "workflow", "queue", "tenant", "label", "since", "children"}, name)
	})
	return v
}

// runQuery parses the filter of the run list and of bulk actions.
func (q *request) runQuery() (f store.RunQuery, err error) {
	v := q.runFilterValues()
	f = store.RunQuery{Status: v.Get("status"), Workflow: v.Get("workflow"), Queue: v.Get("queue"), Tenant: v.Get("tenant")}
	f.Labels = strings.Join(v["label"], ",")
	f.NoChildren = v.Get("children") == "hide"
	if v.Has("children") && !f.NoChildren && v.Get("children") != "show" {
		return f, formError{"Children must be hide, show or empty."}
	}
	if v.Has("since") {
		f.Since, err = control.ParseDuration("since", v.Get("since"))
	}
	return f, err
}

func (c *Console) runs(q *request) error {
	v := q.URL.Query()
	f, err := q.runQuery()
	if err != nil {
		return err
	}
	p := runsPage{frame: q.frame("Runs", "runs"), Since: v.Get("since"), Sinces: sinces, Children: v.Get("children")}
	p.Tabs = q.tabsOf("status", "live", "pending", "running", "succeeded", "failed", "cancelled")
	// A workflow, queue or label may be that of children only, so these filters search all runs.
	roots := f.Workflow+f.Queue+f.Labels+v.Get("children") == ""
	p.Bulk = q.bulkLinks(f, roots)
	if f.After, err = q.cursor(); err != nil {
		return err
	}
	query := control.RunQuery{RunQuery: f, Roots: roots}
	page, err := c.Control.Runs(q.Context(), query)
	if err != nil {
		return err
	}
	if p.Table, err = c.runTable(q, page.Items, roots); err != nil {
		return err
	}
	counts, err := c.Control.CountRuns(q.Context(), query)
	if err != nil {
		return err
	}
	addCounts(p.Tabs, counts)
	p.Filter, p.Next, p.Partial = f, q.next(page.Next), page.Partial
	p.Narrowed = f.Status+f.Workflow+f.Queue+f.Tenant+f.Labels+p.Since != "" || f.NoChildren
	return q.showNamed("runs", p, p.Table.tasks()...)
}

type taskPage struct {
	frame

	Task     store.TaskView
	Table    runTable
	MayRetry bool
	// Retry is nil until the operator asks for it.
	Retry  *retryOffer
	Family effectTable
}

func (c *Console) task(q *request) error {
	t, err := c.Control.GetTask(q.Context(), protocol.TaskID(q.PathValue("id")))
	if err != nil {
		return err
	}
	p := taskPage{frame: q.frame("Task ", "runs"), Task: t}
	p.TitleTask = t.TaskID
	if p.Family, err = c.effectTable(q, t.TaskID); err != nil {
		return err
	}
	p.MayRetry = p.MayAct() && mayRetry(t)
	if p.MayRetry {
		if p.Retry, err = q.offerRetry(t); err != nil {
			return err
		}
	}
	runs, err := c.Control.TaskRuns(q.Context(), t.TaskID)
	if err != nil {
		return err
	}
	if p.Table, err = c.runTable(q, runs, false); err != nil {
		return err
	}
	p.Table.Effects[t.TaskID] = p.Family.Counts
	tasks := append(p.Family.tasks(), t.TaskID)
	if p.Retry != nil {
		p.Retry.Names = p.Names
		for _, effect := range p.Retry.Repeats {
			tasks = append(tasks, effect.TaskID)
		}
	}
	return q.showNamed("task", p, tasks...)
}

func (c *Console) continueRun(q *request) (string, error) {
	id, err := parseRun(q.PathValue("id"))
	if err != nil {
		return "", err
	}
	seen := protocol.Mismatch{Reason: q.PostFormValue("mismatch"), Recorded: q.PostFormValue("recorded"), Requested: q.PostFormValue("requested")}
	proceed := c.Control.ContinueRun
	if q.PostFormValue("repeat_effects") != "" {
		proceed = c.Control.ContinueRunWithRepeat
	}
	return "/runs/" + id.String() + "?done=continued", proceed(q.Context(), id, seen, q.by())
}

type searchPage struct {
	frame

	Hits []dbquery.Hit
}

func (c *Console) search(q *request) error {
	text := q.URL.Query().Get("q")
	hits, err := c.Control.Search(q.Context(), text)
	if err != nil {
		return err
	}
	p := searchPage{frame: q.frame("Search", ""), Hits: hits}
	if len(hits) == 1 {
		q.redirect(hitPath(hits[0]))
		return nil
	}
	return q.showNamed("search", p, column(hits, hitTask)...)
}

// hitTask returns the task that a hit is, or "".
func hitTask(h dbquery.Hit) protocol.TaskID {
	if h.Kind != "task" {
		return ""
	}
	return protocol.TaskID(h.ID)
}

func hitPath(h dbquery.Hit) string {
	switch h.Kind {
	case "operation":
		return operationPath(protocol.OperationID(h.ID))
	case "task":
		return "/tasks/" + url.PathEscape(h.ID)
	}
	return "/runs/" + h.ID
}
