package console

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// request is an authenticated HTTP request.
type request struct {
	*http.Request

	console *Console
	person  access.Person
	w       http.ResponseWriter
}

// pageTimeout limits the database time of one page.
const pageTimeout = 15 * time.Second

var (
	errNoPage    = errors.New("there is no such page")
	errForbidden = errors.New("your role may not do this")
)

// formError reports an invalid form field.
type formError struct{ text string }

func (m formError) Error() string        { return m.text }
func (m formError) Is(target error) bool { return target == protocol.ErrInvalid }

func (c *Console) serve(f func(*request) error) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "no-store")
		person, ok := c.Who(r)
		if !ok || person.Name == "" {
			http.Error(w, "sign in first", http.StatusUnauthorized)
			return
		}
		if person.Role < access.Viewer {
			http.Error(w, "the role "+person.Role.String()+" can use only the API", http.StatusForbidden)
			return
		}
		r = r.WithContext(control.WithCaller(r.Context(), person))
		if r.URL.Path != "/live" {
			ctx, stop := context.WithTimeout(r.Context(), pageTimeout)
			defer stop()
			r = r.WithContext(ctx)
		}
		q := &request{Request: r, console: c, person: person, w: w}
		if err := f(q); err != nil {
			q.fail(err)
		}
	})
}

// by returns the user and reason for the audit log.
func (q *request) by() store.Actor {
	return store.Actor{Name: q.person.Name, Reason: strings.TrimSpace(q.PostFormValue("reason"))}
}

// checkAction requires a role and a form with a reason.
func (q *request) checkAction(least access.Role) error {
	if q.person.Role < least {
		return errForbidden
	}
	if err := q.ParseForm(); err != nil {
		return formError{"the form could not be read, or is larger than 1 MiB"}
	}
	return control.CheckReason(q.by())
}

// act checks the user's role, runs f and redirects to the path that it returns.
func (q *request) act(least access.Role, f func(*request) (string, error)) error {
	if err := q.checkAction(least); err != nil {
		return err
	}
	to, err := f(q)
	if err != nil {
		return err
	}
	q.redirect(to)
	return nil
}

func (q *request) redirect(to string) {
	http.Redirect(q.w, q.Request, to, http.StatusSeeOther)
}

// failure is the error page.
type failure struct {
	frame

	Status   int
	Headline string
	Detail   string
	Back     string
	// Since lists the operation's events after the revision that the operator saw.
	Since []event
}

func (q *request) fail(err error) {
	f := failure{Detail: err.Error(), Back: q.back()}
	var some partialError
	switch {
	case errors.As(err, &some):
		f.Status, f.Headline = http.StatusConflict, "Some operations have changed"
	case errors.Is(err, errNoPage), errors.Is(err, protocol.ErrNotFound):
		f.Status, f.Headline = http.StatusNotFound, "Not found"
	case errors.Is(err, errForbidden):
		f.Status, f.Headline = http.StatusForbidden, "Permission denied"
		f.Detail = "You are " + q.person.Name + ", " + q.person.Role.String() + ". Nothing was done."
	case errors.Is(err, control.ErrForbidden):
		f.Status, f.Headline = http.StatusForbidden, "Permission denied"
		f.Detail = strings.TrimPrefix(f.Detail, control.ErrForbidden.Error()+": ")
	case errors.Is(err, protocol.ErrInvalid):
		f.Status, f.Headline = http.StatusUnprocessableEntity, "Invalid input"
		if field, ok := errors.AsType[*protocol.FieldError](err); ok && field.Field != "" {
			f.Detail = word(field.Field) + " " + field.Err.Error()
		}
	case errors.Is(err, protocol.ErrSecondPerson):
		f.Status, f.Headline = http.StatusConflict, "A second operator must confirm"
	case errors.Is(err, protocol.ErrConflict), errors.Is(err, protocol.ErrTerminal):
		f.Status, f.Headline = http.StatusConflict, "The page is out of date"
		f.changes(q)
	case errors.Is(err, protocol.ErrNotAllowed), errors.Is(err, protocol.ErrOpenOperations), errors.Is(err, protocol.ErrRunLive):
		f.Status, f.Headline = http.StatusConflict, "Not allowed in this state"
	case errors.Is(err, protocol.ErrOutcomeUnknown):
		f.Status, f.Headline = http.StatusBadGateway, "Outcome unknown: check the audit log before you retry"
	case errors.Is(err, protocol.ErrGateClosed):
		f.Status, f.Headline = http.StatusServiceUnavailable, "The gate is closed"
	default:
		f.Status, f.Headline = http.StatusBadGateway, "Database unavailable"
		f.Detail = "Try again in a moment. The console's log has the details."
		q.console.Logger.ErrorContext(q.Context(), "console page failed", "path", q.URL.Path, "error", err)
	}
	f.frame = q.frame(f.Headline, "")
	f.Still = true
	q.show(f.Status, "error", f)
}

// changes adds the newer events of the request's operation.
func (f *failure) changes(q *request) {
	id := protocol.OperationID(q.PostFormValue("operation"))
	seen, err := q.revision()
	if id == "" || err != nil {
		return
	}
	o, err := q.console.Control.GetOperation(q.Context(), id)
	if err != nil {
		return // show the error without them
	}
	events, err := q.console.Control.OperationEvents(q.Context(), id)
	if err != nil {
		return
	}
	for _, e := range eventsOf(o, events) {
		if e.Revision > seen {
			f.Since = append(f.Since, e)
		}
	}
	if len(f.Since) > 0 {
		f.Detail = fmt.Sprintf("Nothing was done. You saw revision %d, and it is at %d now", seen, o.Revision)
	}
}

// back returns the console page that submitted the request, or the inbox.
func (q *request) back() string {
	u, err := url.Parse(q.Referer())
	if err != nil || u.Host != q.Host || q.Method != http.MethodPost {
		return "/inbox"
	}
	// /reveal accepts only POST, so a link cannot return to it. Return to the run's page instead.
	if run, ok := strings.CutSuffix(u.Path, "/reveal"); ok && strings.HasPrefix(run, "/runs/") {
		return run
	}
	return u.RequestURI()
}

// show writes a page. It renders the whole page first, because a partial page could look complete.
func (q *request) show(status int, name string, data any) {
	var b bytes.Buffer
	if err := q.console.pages[name].ExecuteTemplate(&b, "layout", data); err != nil {
		q.console.Logger.ErrorContext(q.Context(), "console page could not be rendered", "page", name, "error", err)
		http.Error(q.w, "this page could not be rendered", http.StatusInternalServerError)
		return
	}
	q.w.Header().Set("Content-Type", "text/html; charset=utf-8")
	q.w.WriteHeader(status)
	_, _ = io.WriteString(q.w, escapeInvisible(b.String())) // an error means that the client has disconnected
}

// frame holds the data of the layout that all pages share.
type frame struct {
	Title    string
	Nav      string
	Person   access.Person
	SignOut  string
	Version  string
	ReadOnly bool
	Inbox    int
	More     bool // there are more than Inbox
	Contract store.Contract
	Known    bool // Contract was read
	Done     string
	Search   string
	// Names is filled by showNamed. The name of TitleTask, if that is set, follows Title.
	Names     names
	TitleTask protocol.TaskID
	// Still disables refreshing, for a page that shows the result of one request.
	Still bool
}

// done maps the done parameter to a confirmation. The URL carries only a key, so that a link cannot
// inject text.
var done = map[string]string{
	"continued": "The run continues when a worker takes it.",
	"cancelled": "Run cancelled. Operations already sent are still resolved.",
	"kept":      "Run cancelled, and its effects are kept. Operations already sent are still resolved.",
	"signalled": "Signal sent.",
	"duplicate": "A signal with this name and key was already sent. Nothing changed.",
	"retried":   "The task has a new run.",
	"decided":   "Decision recorded.",
	"halted":    "Stop requested. The call ends within about ten seconds.",
	"sent":      "Resend authorized. It starts after earlier attempts have timed out.",
	"settled":   "Settled. The operation keeps its status.",
	"asked":     "Query scheduled.",
	"approved":  "Approved.",
	"denied":    "Denied. The operation is cancelled.",
	"allowed":   "One repeat is allowed.",
	"looked":    "Contradiction acknowledged.",
	"assigned":  "Assigned.",
	"snoozed":   "Snoozed. Alerts and reconciliation continue.",
	"paused":    "The tool is paused. Calls in flight continue.",
	"resumed":   "Tool resumed.",
	"waits":     "The queue is paused. Executing runs continue.",
	"goes_on":   "Queue resumed.",
	"gate":      "The gate is set.",

	"schedule_created": "Schedule created.",
	"schedule_updated": "Schedule updated. Existing tasks are unchanged.",
	"schedule_started": "Task created from the schedule.",
	"schedule_existed": "This form has already created its task. Nothing changed.",
	"schedule_paused":  "The schedule is paused. Existing tasks continue.",
	"schedule_resumed": "The schedule continues at its next tick.",
	"schedule_deleted": "Schedule deleted.",
}

func (q *request) frame(title, nav string) frame {
	c := q.console
	now := c.samples.now(q.Context())
	f := frame{
		Title: title, Nav: nav, Person: q.person, SignOut: c.SignOut, Version: c.Version, ReadOnly: c.ReadOnly, Names: names{},
		Inbox: now.Inbox, Contract: now.Contract, Known: now.Known, Done: done[q.URL.Query().Get("done")],
	}
	f.Search = q.URL.Query().Get("q")
	return f
}

// MayAct reports whether the page offers operator actions.
func (f frame) MayAct() bool { return !f.ReadOnly && f.Person.Role >= access.Operator }

// MayReveal reports whether the page offers to show a masked question.
func (f frame) MayReveal() bool { return !f.ReadOnly && f.Person.Role >= access.Admin }

// AllTenants reports whether the user may open the pages that cover all tenants.
func (f frame) AllTenants() bool { return f.Person.Scope.Tenants == "" }

// MayGate reports whether the page offers the gate controls.
func (f frame) MayGate() bool { return !f.ReadOnly && f.Person.Role >= access.Admin }

// cursor returns the position at which the page starts.
func (q *request) cursor() (store.Cursor, error) {
	at, id := q.URL.Query().Get("before"), q.URL.Query().Get("id")
	if at == "" {
		return store.Cursor{}, nil
	}
	t, err := time.Parse(time.RFC3339Nano, at)
	if err != nil {
		return store.Cursor{}, formError{"before must be an RFC 3339 time"}
	}
	return store.Cursor{At: t, ID: id}, nil
}

// next returns the URL of the next page with the same filters, or "" if there is none.
func (q *request) next(c store.Cursor) string {
	if c.IsZero() {
		return ""
	}
	v := q.URL.Query()
	v.Del("done")
	v.Set("before", c.At.UTC().Format(time.RFC3339Nano))
	v.Set("id", c.ID)
	return q.URL.Path + "?" + v.Encode()
}

// revision returns the revision that the operator saw.
func (q *request) revision() (protocol.Revision, error) {
	n, err := strconv.ParseInt(q.PostFormValue("revision"), 10, 64)
	if err != nil {
		return 0, formError{"The form has no revision. Reload the page."}
	}
	return protocol.Revision(n), nil
}

// runFilter reads the optional run parameter of a list.
func (q *request) runFilter() (protocol.RunID, error) {
	text := q.URL.Query().Get("run")
	if text == "" {
		return protocol.RunID{}, nil
	}
	id, err := q.resolveRun(text)
	if errors.Is(err, errNoPage) {
		return id, formError{"Run must be a run id or the id of an existing task."}
	}
	return id, err
}
