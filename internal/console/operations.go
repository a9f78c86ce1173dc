package console

import (
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

type inboxPage struct {
	frame

	Items  []inboxRow
	Asleep bool
	Mine   int // the number assigned to the user
	Tabs   []tab
	// ByTool counts each tool's unknown operations that can be queried together.
	ByTool  []toolUnknownCount
	Blocked []store.BlockedRun
	// AskedBy names who submitted the tasks that await approval.
	AskedBy map[protocol.TaskID]string
	// Advice says how to avoid a review in future.
	Advice map[protocol.OperationID]string

	Questions      []store.OpenQuestion
	OlderQuestions string
	// Recovery is nil unless one is under way.
	Recovery *control.RecoveryState
}

// inboxRow is a waiting operation and its urgency.
type inboxRow struct {
	store.InboxItem

	Effect string
	// Arguments is the masked request, unless the tool's card has a summary.
	Arguments []byte
	Warnings  []string
	Due       due
	// Seen encodes the displayed row for bulk triage.
	Seen string
}

type toolUnknownCount struct {
	Tool string
	N    int
}

// inbox shows what needs an operator, longest waiting first.
func (c *Console) inbox(q *request) error {
	p := inboxPage{frame: q.frame("Inbox", "inbox"), Asleep: q.URL.Query().Get("snoozed") != ""}
	items, err := c.Control.BrowseInbox(q.Context(), p.Asleep)
	if err != nil {
		return err
	}
	blocked, err := c.Control.ListBlockedRuns(q.Context())
	if err != nil {
		return err
	}
	p.frame.Inbox = 0
	if items, err = c.addRecovery(q, &p, items); err != nil {
		return err
	}
	p.frame.Inbox += len(items) + len(blocked)
	view := q.URL.Query().Get("show")
	if view == "" {
		p.Blocked = blocked
	}
	questions, err := c.addQuestions(q, &p, view)
	if err != nil {
		return err
	}
	if p.Recovery != nil {
		questions += len(p.Recovery.Questions)
	}
	p.Tabs = q.tabsOf("show", "question", "decision", "approval", "undo_failed", "contradiction", "mine", "unassigned")
	addInboxCounts(p.Tabs, items, p.frame.Inbox, questions, q.person.Name)
	count := map[string]int{}
	for _, i := range items {
		if i.AssignedTo == q.person.Name {
			p.Mine++
		}
		if i.Waiting == store.WaitingDecision {
			count[i.Tool]++
		}
		switch view {
		case "", string(i.Waiting):
		case "mine":
			if i.AssignedTo != q.person.Name {
				continue
			}
		case "unassigned":
			if i.AssignedTo != "" {
				continue
			}
		default:
			continue
		}
		row := inboxRow{InboxItem: i}
		if i.Waiting == store.WaitingDecision || i.Waiting == store.WaitingApproval { // the others are already resolved
			row.Due, row.Seen = c.toolOf(i.Tool).due(waitsSince(i.OperationView)), seenOf(i.OperationView)
		}
		p.Items = append(p.Items, row)
	}
	if err := c.effects(q, p.Items); err != nil {
		return err
	}
	if p.AskedBy, err = c.Control.AskedBy(q.Context(), tasksToApprove(p.Items)); err != nil {
		return err
	}
	for _, t := range c.Control.Tools() {
		if n := count[t.Name]; n > 1 && t.Capabilities.Query {
			p.ByTool = append(p.ByTool, toolUnknownCount{t.Name, n})
		}
	}
	return c.showInbox(q, p)
}

func (c *Console) showInbox(q *request, p inboxPage) (err error) {
	ids := column(p.Items, func(r inboxRow) protocol.OperationID { return r.OperationID })
	if p.Advice, err = c.Control.ReviewAdvice(q.Context(), ids...); err != nil {
		return err
	}
	return q.showNamed("inbox", p, slices.Concat(
		column(p.Items, func(r inboxRow) protocol.TaskID { return r.TaskID }),
		column(p.Blocked, func(r store.BlockedRun) protocol.TaskID { return r.TaskID }),
		column(p.Questions, func(r store.OpenQuestion) protocol.TaskID { return r.TaskID }),
	)...)
}

func tasksToApprove(rows []inboxRow) []protocol.TaskID {
	var tasks []protocol.TaskID
	for _, row := range rows {
		if row.Waiting == store.WaitingApproval {
			tasks = append(tasks, row.TaskID)
		}
	}
	return tasks
}

type operationsPage struct {
	frame

	Tabs     []tab
	Filter   store.OperationFilter
	Page     control.Page[store.OperationView]
	Next     string
	Tools    []string
	Narrowed bool
}

func (c *Console) operations(q *request) error {
	v := q.URL.Query()
	f := store.OperationFilter{Status: protocol.OperationStatus(v.Get("status")), Tool: v.Get("tool")}
	p := operationsPage{frame: q.frame("Operations", "operations"), Narrowed: v.Get("status")+v.Get("run")+f.Tool != ""}
	p.Tabs = q.tabsOf("status", "unknown", "prepared", "dispatching", "succeeded", "failed_final", "cancelled")
	for _, t := range c.Control.Tools() {
		if !protocol.IsToolPattern(t.Name) { // the filter takes exact names
			p.Tools = append(p.Tools, t.Name)
		}
	}
	after, err := q.cursor()
	if err != nil {
		return err
	}
	if f.RunID, err = q.runFilter(); err != nil {
		return err
	}
	if p.Page, err = c.Control.Operations(q.Context(), f, store.Page{After: after}); err != nil {
		return err
	}
	counts, err := c.Control.CountOperations(q.Context(), f.Tool, f.RunID)
	if err != nil {
		return err
	}
	addCounts(p.Tabs, counts)
	for i, t := range p.Tabs {
		p.Tabs[i].Name = strings.Replace(t.Name, "unknown", "in progress or unknown", 1)
	}
	p.Filter, p.Next = f, q.next(p.Page.Next)
	return q.showNamed("operations", p, column(p.Page.Items, func(r store.OperationView) protocol.TaskID { return r.TaskID })...)
}
