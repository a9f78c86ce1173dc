package console

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/tool/rules"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

type toolsPage struct {
	frame

	Tools []toolRow
}

// toolRow is a tool and its current state.
type toolRow struct {
	control.ToolStatus

	Ledger   store.Ledger
	Activity dbquery.ToolActivity
	// Bottleneck is the limit that keeps its operations waiting, if any.
	Bottleneck string
}

// tools lists the tools that are configured or appear in the ledger.
func (c *Console) tools(q *request) error {
	known, err := c.Control.ListTools(q.Context())
	if err != nil {
		return err
	}
	activity, err := c.Control.ToolActivity(q.Context())
	if err != nil {
		return err
	}
	bottlenecks, err := c.Control.Bottlenecks(q.Context())
	if err != nil {
		return err
	}
	rows := map[string]*toolRow{}
	row := func(name string) *toolRow {
		if rows[name] == nil {
			tool := control.Tool(c.toolOf(name))
			rows[name] = &toolRow{ToolStatus: control.ToolStatus{Tool: tool, Configured: tool.Kind != ""}}
		}
		return rows[name]
	}
	for _, t := range known {
		if r := row(t.Name); t.Configured {
			r.ToolStatus = t
		} else {
			r.Pause = t.Pause
		}
	}
	for _, a := range activity {
		row(a.Tool).Activity = a
	}
	for _, b := range bottlenecks {
		row(b.Tool).Bottleneck = b.Limit
	}
	for name, l := range c.samples.now(q.Context()).ByTool {
		if name != "" {
			row(name).Ledger = l
		}
	}
	p := toolsPage{frame: q.frame("Tools", "tools")}
	for _, r := range rows {
		p.Tools = append(p.Tools, *r)
	}
	slices.SortFunc(p.Tools, func(a, b toolRow) int { return strings.Compare(a.Name, b.Name) })
	q.show(200, "tools", p)
	return nil
}

func (c *Console) pauseTool(q *request) (string, error) {
	d, err := control.ParseDuration("for", q.PostFormValue("for"))
	if err != nil {
		return "", err
	}
	_, err = c.Control.HoldTool(q.Context(), store.ToolHold{Tool: q.PostFormValue("tool"), For: d, Actor: q.by()})
	return "/tools?done=paused", err
}

func (c *Console) resumeTool(q *request) (string, error) {
	return "/tools?done=resumed", c.Control.ReleaseTool(q.Context(), q.PostFormValue("tool"), q.by())
}

type fleetPage struct {
	frame

	Live     store.LiveWorkers
	Workers  []store.WorkerLoad
	Sessions []store.Session
	Rules    rules.Fleet
	Missing  []string // roles without a connected process
}

func (c *Console) fleet(q *request) error {
	p := fleetPage{frame: q.frame("Fleet", "fleet")}
	var err error
	if p.Workers, err = c.Control.WorkerLoads(q.Context()); err != nil {
		return err
	}
	if p.Live, err = c.Control.LiveWorkers(q.Context()); err != nil {
		return err
	}
	if p.Rules, err = c.Control.FleetRules(q.Context()); err != nil {
		return err
	}
	if p.Sessions, err = c.Control.FleetSessions(q.Context()); err != nil {
		return err
	}
	for _, role := range []string{"worker", "dispatcher", "reconciler"} {
		if !slices.ContainsFunc(p.Sessions, func(s store.Session) bool { return s.Role == role }) {
			p.Missing = append(p.Missing, role)
		}
	}
	q.show(200, "fleet", p)
	return nil
}

type auditPage struct {
	frame

	Filter   store.AuditQuery
	Entries  []auditRow
	Next     string
	Partial  bool
	Narrowed bool
}

type auditRow struct {
	store.AuditEntry

	Facts []string
}

func (c *Console) audit(q *request) error {
	v := q.URL.Query()
	f := store.AuditQuery{
		Actor: v.Get("actor"), Action: v.Get("action"), TaskID: protocol.TaskID(v.Get("task")),
		OperationID: protocol.OperationID(v.Get("operation")),
	}
	var err error
	if f.RunID, err = q.runFilter(); err != nil {
		return err
	}
	_, _ = fmt.Sscan(v.Get("before"), &f.Before) // an invalid value selects the first page
	page, err := c.Control.BrowseAudit(q.Context(), f)
	if err != nil {
		return err
	}
	p := auditPage{frame: q.frame("Audit log", "audit"), Filter: f, Partial: page.Partial}
	p.Narrowed = f.Actor+f.Action+v.Get("task")+v.Get("operation")+v.Get("run") != ""
	for _, e := range page.Entries {
		p.Entries = append(p.Entries, auditRow{e, facts(e.Detail)})
	}
	if page.Next > 0 {
		v.Set("before", fmt.Sprint(page.Next))
		p.Next = q.URL.Path + "?" + v.Encode()
	}
	return q.showNamed("audit", p, column(p.Entries, func(r auditRow) protocol.TaskID { return r.TaskID })...)
}

func facts(detail json.RawMessage) []string {
	var doc map[string]json.RawMessage
	if json.Unmarshal(detail, &doc) != nil {
		return nil
	}
	var out []string
	for _, name := range slices.Sorted(maps.Keys(doc)) {
		text := strings.Trim(string(doc[name]), `"`)
		if text == "null" {
			continue
		}
		if t, err := time.Parse(time.RFC3339Nano, text); err == nil {
			text = stampOf(t)
		}
		out = append(out, strings.ReplaceAll(name, "_", " ")+" "+text)
	}
	return out
}
