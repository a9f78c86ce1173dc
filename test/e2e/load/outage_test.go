//go:build release

package load_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// mailer is an installation with default settings, and with the tool "mail" of class none.
type mailer struct {
	*lab.World

	config lab.Option
}

// newMailer starts all roles but the dispatcher. status chooses the response to a request's body.
// settings are added to the tool's.
func newMailer(t *testing.T, status func(body string) int, settings ...string) mailer {
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		code := status(string(body))
		if code == http.StatusTooManyRequests {
			w.Header().Set("Retry-After", "900")
		}
		w.WriteHeader(code)
		fmt.Fprint(w, "{}")
	}))
	t.Cleanup(service.Close)
	w := labtest.New(t, &programs)
	m := mailer{w, lab.WithFile(w.File(`{http: {listen: "127.0.0.1:0"}, tools: [{name: mail, kind: http, config: {url: "` + service.URL + `"}, ` + strings.Join(settings, ", ") + `}]}`))}
	w.Start("worker", m.config)
	w.Start("reconciler", m.config)
	return m
}

func (m mailer) submit(tenant string, n int) []protocol.RunID {
	input := fmt.Appendf(nil, `{"steps": [{"id": "send", "tool": "mail", "request": {"from": %q}}]}`, tenant)
	return m.SubmitAll(slices.Repeat([]store.NewTask{{Tenant: tenant, Input: input}}, n)...)
}

func (m mailer) calls(status string) int64 {
	return m.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE status = $1`, status)
}

func (m mailer) untilPaused() {
	m.Until("the tool is paused", func() bool {
		return m.Number(`SELECT count(*) FROM leasehold.tool_state WHERE paused_until > now()`) > 0
	})
}

// countPauses counts the pauses of the whole tool in a dispatcher's log. A call that fails during a pause
// can extend it, which is logged like a new one and is not counted.
func countPauses(t *testing.T, dispatcher *lab.Process) (n int) {
	t.Helper()
	var end time.Time
	for _, record := range dispatcher.Records("claiming of a tool is paused") {
		if record["tenant"] != "" {
			continue
		}
		at, badTime := time.Parse(time.RFC3339Nano, fmt.Sprint(record["time"]))
		length, badLength := time.ParseDuration(fmt.Sprint(record["pause"]))
		if err := errors.Join(badTime, badLength); err != nil {
			t.Fatal(err)
		}
		if at.After(end) {
			n++
		}
		end = at.Add(length)
	}
	return n
}

func TestGoodCallsPassBadRecords(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ bad, status int }{{60, 500}, {1000, 500}, {60, 409}} {
		t.Run(fmt.Sprint(c.bad, " with status ", c.status), func(t *testing.T) {
			t.Parallel()
			m := newMailer(t, func(body string) int {
				if strings.Contains(body, "from") {
					return c.status
				}
				return http.StatusOK
			})
			m.submit("shop", c.bad)
			m.Within(2*lab.Limit, time.Second, "the bad calls are queued", func() bool { return m.calls("prepared") == int64(c.bad) })
			dispatcher := m.Start("dispatcher", m.config)
			m.Until("bad calls were sent", func() bool { return m.calls("unknown") >= 20 })
			good := store.NewTask{Tenant: "shop", Input: []byte(`{"steps": [{"id": "send", "tool": "mail", "request": {}}]}`)}
			began := time.Now()
			m.SubmitAll(slices.Repeat([]store.NewTask{good}, 20)...)
			m.Until("the good calls are queued", func() bool {
				return m.Number(`SELECT count(*) FROM leasehold.tool_operations`) == int64(c.bad+20)
			})
			before := countPauses(t, dispatcher)
			m.Until("the good calls have succeeded", func() bool { return m.calls("succeeded") == 20 })
			pauses := countPauses(t, dispatcher) - before
			t.Logf("they took %s, and %d more pauses began", time.Since(began), pauses)
			// One may follow a probe that was in flight, and one the bad calls that leave with the last good ones.
			if pauses > 2 {
				t.Error("want at most 2")
			}
		})
	}
}

func TestTenantWithBadRequestsDoesNotKeepToolPaused(t *testing.T) {
	t.Parallel()
	m := newMailer(t, func(body string) int {
		if strings.Contains(body, "faulty") {
			return http.StatusInternalServerError
		}
		return http.StatusOK
	})
	m.submit("faulty", 150)
	m.Start("dispatcher", m.config)
	m.untilPaused()
	lessUrgent := store.NewTask{Tenant: "careful", Priority: 5, Input: []byte(`{"steps": [{"id": "send", "tool": "mail", "request": {}}]}`)}
	for _, run := range m.SubmitAll(slices.Repeat([]store.NewTask{lessUrgent}, 50)...) {
		m.UntilRun(run, protocol.RunSucceeded)
	}
	if n := m.calls("unknown"); n > 40 {
		t.Errorf("the other tenant waited for %d bad requests", n)
	}
}

func TestResumeEndsTheDelayThatAToolRequested(t *testing.T) {
	t.Parallel()
	var requests atomic.Int64
	m := newMailer(t, func(string) int {
		if requests.Add(1) == 1 {
			return http.StatusTooManyRequests
		}
		return http.StatusOK
	})
	m.Start("dispatcher", m.config)
	runs := m.submit("shop", 1)
	m.untilPaused()
	runs = append(runs, m.submit("shop", 5)...)
	m.Until("the calls wait", func() bool { return m.calls("prepared") == 5 && m.calls("unknown") == 1 })
	m.Leasehold(m.AsOperator(), "tool", "resume", "mail", "--reason", "the limit was raised").Must(t)
	for _, run := range runs {
		m.UntilRun(run, protocol.RunSucceeded)
	}
	if n := requests.Load(); n != 7 {
		t.Errorf("%d requests, want 7", n)
	}
}

func TestRateLimitOfOneTenantDelaysNoOther(t *testing.T) {
	t.Parallel()
	var limited atomic.Int64
	m := newMailer(t, func(body string) int {
		if strings.Contains(body, "busy") && limited.Add(1) == 1 {
			return http.StatusTooManyRequests
		}
		return http.StatusOK
	}, "pause_by_tenant: true")
	m.Start("dispatcher", m.config)
	runs := m.submit("busy", 1)
	m.Until("the call is refused", func() bool { return m.calls("unknown") == 1 })
	runs = append(runs, m.submit("busy", 30)...)
	for _, run := range m.submit("quiet", 30) {
		m.UntilRun(run, protocol.RunSucceeded)
	}
	listed := m.Leasehold(m.AsOperator(), "run", "list", "--cause", "tool_down", "-o", "json").Must(t)
	if n := limited.Load(); n != 1 || !strings.Contains(listed, runs[1].String()) {
		t.Errorf("%d requests of the paused tenant; stuck: %s", n, listed)
	}
	m.Leasehold(m.AsOperator(), "tool", "resume", "mail", "--reason", "the limit was raised").Must(t)
	for _, run := range runs {
		m.UntilRun(run, protocol.RunSucceeded)
	}
}

func TestRunStartsWithinOneRoundBehindAnotherTenantsBacklog(t *testing.T) {
	t.Parallel()
	const slots = 100
	w := labtest.New(t, &programs)
	order := store.NewTask{Tenant: "a", Workflow: "order", Input: []byte("false")}
	for range 3 {
		w.SubmitAll(slices.Repeat([]store.NewTask{order}, 500)...)
	}
	w.Start("crasher", lab.WithFile(w.File(`{http: {listen: "127.0.0.1:0"}}`)))
	w.Until("the slots are full", func() bool { return w.Number(`SELECT count(*) FROM leasehold.lease_journal`) >= slots })
	order.Tenant = "b"
	run := w.Submit(order)
	submitted := w.Text(`SELECT now()::text`)
	w.UntilRun(run, protocol.RunSucceeded)
	if n := w.Number(`SELECT count(*) FROM leasehold.lease_journal j, leasehold.lease_journal own
	  WHERE own.run_id = $1 AND j.created_at > $2::timestamptz AND j.created_at < own.created_at`, run.String(), submitted); n > slots {
		t.Errorf("%d runs started before it", n)
	}
}
