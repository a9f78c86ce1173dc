package console_test

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/console"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
)

func TestConsoleEnforcesAuthenticationAndRoles(t *testing.T) {
	t.Parallel()
	s := setup(t)
	id := s.Doubt("mail", mail, `{"to":"ann@example.com"}`)
	form := url.Values{
		"act": {"happened"}, "operation": {string(id)}, "revision": {"2"}, "remote_id": {"m_1"}, "reason": {"seen"},
	}
	with := func(key, value string) string {
		v, _ := url.ParseQuery(form.Encode())
		v.Set(key, value)
		return v.Encode()
	}
	for _, c := range []struct {
		name, person, path, form string
		change                   func(*http.Request)
		want                     int
		says                     string
	}{
		{"nobody", "", "/inbox", "", nil, 401, "sign in"},
		{"a stranger", "mallory", "/inbox", "", nil, 401, "sign in"},
		{"a viewer reads", "vera", "/inbox", "", nil, 200, ">decision<"},
		{"a viewer does not decide", "vera", "/decide", form.Encode(), nil, 403, "Nothing was done"},
		{"an operator does not set the gate", "otto", "/gate", "state=closed&reason=x", nil, 403, "Nothing was done"},
		{"from another site", "otto", "/decide", form.Encode(), func(r *http.Request) { r.Header.Set("Sec-Fetch-Site", "cross-site") }, 403, "cross-origin"},
		{"from another origin", "otto", "/decide", form.Encode(), func(r *http.Request) {
			r.Header.Del("Sec-Fetch-Site")
			r.Header.Set("Origin", "https://elsewhere.example")
		}, 403, "cross-origin"},
		{"without a reason", "otto", "/decide", with("reason", " "), nil, 422, "Reason"},
		{"of another revision", "otto", "/decide", with("revision", "1"), nil, 409, "out of date"},
		{"without what was seen", "otto", "/decide", with("revision", ""), nil, 422, "Reload the page"},
		{"a result that is no JSON", "otto", "/decide", with("result", "{"), nil, 422, "must be JSON"},
		{"an act that there is not", "otto", "/decide", with("act", "x"), nil, 422, "Unknown action"},
		{"of nothing", "otto", "/decide", with("operation", "default/none"), nil, 404, "Not found"},
		{"without what the tool calls it", "otto", "/decide", with("remote_id", " "), nil, 422, "Remote id"},
		{"of what the tool calls it and does not", "otto", "/decide", with("no_remote_id", "1"), nil, 422, "stated to have none"},
		{"many, and none is ticked", "otto", "/care", "act=assign&to=otto&reason=x", nil, 422, "Choose 1 to 200"},
		{"many, by a viewer", "vera", "/care", "act=assign&to=vera&reason=x&seen=x", nil, 403, "Nothing was done"},
		{"many, with one that has changed", "otto", "/care", "act=assign&to=otto&reason=x&" + ticked(id, 2) + "&" + ticked(id, 1), nil, 409, "Updated 1."},
		{"unconfirmed", "otto", "/decide", with("act", "did_not_happen"), nil, 422, "last four"},
		{"a viewer cancels nothing in bulk", "vera", "/bulk/cancel?status=live", "reason=x", nil, 403, "Nothing was done"},
		{"a viewer pauses no queue", "vera", "/queues/pause", "queue=default&reason=x", nil, 403, "Nothing was done"},
		{"a queue, from another site", "otto", "/queues/pause", "queue=default&reason=x", func(r *http.Request) { r.Header.Set("Sec-Fetch-Site", "cross-site") }, 403, "cross-origin"},
		{"a queue without a reason", "otto", "/queues/pause", "queue=default", nil, 422, "Reason"},
		{"no queue", "otto", "/queues/pause", "queue=+&reason=x", nil, 422, "Queue must be given"},
		{"a queue that is not paused", "otto", "/queues/resume", "queue=default&reason=x", nil, 409, "is not paused"},
		{"an operator pauses a queue", "otto", "/queues/pause", "queue=default&reason=x", nil, 303, ""},
		{"and goes on with it", "otto", "/queues/resume", "queue=default&reason=x", nil, 303, ""},
		{"no page", "otto", "/nothing", "", nil, 404, "no such page"},
		{"no run", "otto", "/runs/00000000-0000-0000-0000-000000000001", "", nil, 404, "Not found"},
		{"no run's id", "otto", "/runs/x", "", nil, 404, "no such"},
		{"a form that is too large", "otto", "/decide", form.Encode() + "&x=" + strings.Repeat("x", 2<<20), nil, 422, "could not be read"},
		{"an operator decides", "otto", "/decide", form.Encode(), nil, 303, ""},
		{"once", "olga", "/decide", form.Encode(), nil, 409, "out of date"},
	} {
		got := s.send(c.person, c.path, c.form, c.change)
		if got.status != c.want || !strings.Contains(got.body, c.says) {
			t.Errorf("%s: %d %.300q; want %d, %q", c.name, got.status, got.body, c.want, c.says)
		}
		if got.header.Get("Content-Security-Policy") == "" || got.header.Get("X-Frame-Options") != "DENY" || got.header.Get("Cache-Control") == "" && got.status == 200 {
			t.Errorf("%s: headers %v", c.name, got.header)
		}
	}
	if s.Status(id) != protocol.OperationSucceeded {
		t.Errorf("it is %s", s.Status(id))
	}
	if got := s.Text(`SELECT actor || ' ' || reason FROM leasehold.audit_log WHERE operation_id = $1 AND action = 'resolve'`, string(id)); got != "otto seen" {
		t.Errorf("audit log: %q", got)
	}
}

// ticked encodes a selected inbox row as form data.
func ticked(id protocol.OperationID, revision int) string {
	return url.Values{"seen": {url.Values{"id": {string(id)}, "revision": {strconv.Itoa(revision)}}.Encode()}}.Encode()
}

func TestPagesOmitHiddenFields(t *testing.T) {
	t.Parallel()
	s := setup(t)
	secret := mail
	secret.Hidden = &tools.Hidden{Request: []string{"/card"}, Evidence: []string{"/error"}}
	id := s.Doubt("refund", secret, `{"card":"`+hidden+`","to":"ann"}`)
	run := runOf(t, id)
	s.Exec(`UPDATE leasehold.agent_runs SET checkpoint = jsonb_build_object('note', $2::text), revision = revision + 1 WHERE run_id = $1`, run, hidden)
	for _, path := range []string{"/inbox", "/operations", "/operations/" + string(id), "/runs/" + run, "/runs", "/audit"} {
		got := s.send("ada", path, "", nil)
		if got.status != 200 || strings.Contains(got.body, hidden) {
			t.Errorf("%s: %d, and shows what is hidden", path, got.status)
		}
	}
	for _, path := range []string{"/inbox", "/operations/" + string(id)} {
		if got := s.send("ada", path, "", nil); !strings.Contains(got.body, "refund (hidden) of ann") {
			t.Errorf("%s: nor what is not hidden", path)
		}
	}
}

func TestSecondPersonRuleNeedsTwoOperators(t *testing.T) {
	t.Parallel()
	s := setup(t)
	id := s.Doubt("mail", two, `{"to":"ann"}`)
	form := url.Values{"act": {"happened"}, "operation": {string(id)}, "revision": {"2"}, "reason": {"seen"}, "no_remote_id": {"1"}}.Encode()
	if got := s.send("otto", "/decide", form, nil); got.status != 409 || !strings.Contains(got.body, "second operator") {
		t.Errorf("the first: %d", got.status)
	}
	if got := s.send("olga", "/operations/"+string(id), "", nil); !strings.Contains(got.body, "otto proposes") {
		t.Error("the card has no proposal")
	}
	if got := s.send("otto", "/decide", form, nil); got.status != 409 {
		t.Errorf("the same once more: %d", got.status)
	}
	if got := s.send("olga", "/decide", form, nil); got.status != 303 || s.Status(id) != protocol.OperationSucceeded {
		t.Errorf("the second: %d, and it is %s", got.status, s.Status(id))
	}
}

func TestReadOnlyConsoleHasNoActions(t *testing.T) {
	t.Parallel()
	s := setup(t)
	reading, err := console.New(console.Options{Control: s.console.Control, Who: who, ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	s.server.Config.Handler = reading
	if got := s.send("ada", "/gate", "state=closed&reason=x", nil); got.status != 405 && got.status != 404 {
		t.Errorf("%d", got.status)
	}
	if got := s.send("ada", "/overview", "", nil); got.status != 200 || strings.Contains(got.body, `action="/gate"`) {
		t.Errorf("%d, with the switch", got.status)
	}
}

func TestCancelledHookRunsAfterCommit(t *testing.T) {
	t.Parallel()
	s := setup(t)
	run := runOf(t, s.Plan("mail", mail, `{"to":"ann"}`)[0])
	var told []string
	telling, err := console.New(console.Options{Who: who, Control: control.New(s.Operator, control.Options{Cancelled: func(_ context.Context, id protocol.RunID) {
		told = append(told, id.String()+" "+s.Text(`SELECT status FROM leasehold.agent_runs WHERE run_id = $1`, id.String()))
	}})})
	if err != nil {
		t.Fatal(err)
	}
	s.server.Config.Handler = telling
	form := "reason=twice&confirm=" + run[len(run)-4:]
	for _, want := range []int{303, 409} {
		if got := s.send("otto", "/runs/"+run+"/cancel", form, nil); got.status != want {
			t.Errorf("%d, want %d", got.status, want)
		}
	}
	if len(told) != 1 || told[0] != run+" cancelled" {
		t.Errorf("told of %q", told)
	}
}

func TestRetryFormAppliesOnlyToTheListedRun(t *testing.T) {
	t.Parallel()
	s := setup(t)
	run := runOf(t, s.Plan("mail", mail, `{"to":"ann"}`)[0])
	form := url.Values{"task": {s.Text(`SELECT task_id FROM leasehold.agent_tasks`)}, "run": {run}, "reason": {"again"}}.Encode()
	for _, want := range []int{303, 422} {
		active := s.Text(`SELECT active_run_id::text FROM leasehold.agent_tasks`)
		s.send("otto", "/runs/"+active+"/cancel", "reason=stop&confirm="+active[len(active)-4:], nil)
		if got := s.send("otto", "/retry", form, nil); got.status != want {
			t.Errorf("%d, want %d", got.status, want)
		}
	}
}
