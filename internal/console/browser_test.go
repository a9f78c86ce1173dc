//go:build release && !race

package console_test

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-rod/rod"
	"github.com/go-rod/rod/lib/input"
	"github.com/go-rod/rod/lib/proto"

	"github.com/leasehold/leasehold/internal/testutil/runtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

func TestConsoleInBrowser(t *testing.T) {
	t.Parallel()
	b := chromium(t)
	for name, f := range map[string]func(*testing.T, *rod.Browser){
		"every page is accessible":                         checkEveryPage,
		"an agent's approval and questions are accessible": checkAgentPages,
		"an operator resolves an unknown operation":        resolveUnknownOperation,
		"a conversation shows text as it arrives":          converseInBrowser,
		"a framework's first turn appears live":            followFramework,
		"users sign in and out":                            signInAndOut,
		"every action works through its form":              submitEveryAction,
		"a bulk action continues to its last batch":        bulkActionContinues,
		"an admin answers the questions of a recovery":     answerRecovery,
		"the keyboard suffices to resolve an operation":    resolveByKeyboard,
		"a live refresh keeps form input":                  refreshKeepsFormInput,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f(t, b)
		})
	}
}

// Every page must pass axe in light and dark, wide and narrow, without browser log errors.
func checkEveryPage(t *testing.T, b *rod.Browser) {
	s, src := setup(t), axe(t)
	doubt := s.Doubt("mail", mail, `{"to":"ann@example.com","subject":"Your invoice","body":"Dear Ann, please find attached …"}`)
	_ = s.Doubt("charge", charge, `{"amount":4900,"currency":"EUR","customer":"cus_123"}`)
	approval := s.Plan("wire", wire, `{"iban":"DE02120300000000202051","amount":125000}`)[0]
	ended := s.Plan("charge", charge, `{"amount":1}`, `{"amount":2}`, `{"amount":3}`)[0]
	s.Succeed("charge")
	s.Cancel(s.Plan("mail", mail, `{"to":"bob"}`)[0])
	if got := s.send("ada", "/tools/pause", "tool=charge&for=1h&reason=their+status+page+is+red", nil); got.status != 303 {
		t.Fatalf("pause: %d", got.status)
	}
	if got := s.send("ada", "/queues/pause", "queue=bulk&reason=the+warehouse+is+moving", nil); got.status != 303 {
		t.Fatalf("pause a queue: %d", got.status)
	}
	if got := s.send("ada", "/schedules", "name=nightly&cron=30+2+*+*+*&time_zone=Europe/Berlin&task={workflow: report, deadline: 1h}&reason=x", nil); got.status != 303 {
		t.Fatalf("create a schedule: %d", got.status)
	}
	if got := s.send("ada", "/schedules/nightly/trigger", "key=backfill&reason=x", nil); got.status != 303 {
		t.Fatalf("trigger a schedule: %d", got.status)
	}
	s.Exec(`UPDATE leasehold.schedules SET cron = '0 15 10 ? * 6#3', last_task_id = 'schedule/nightly/2020-01-01T01:30:00Z'`)
	for i := range 8 {
		s.Plan("mail", mail, fmt.Sprintf(`{"to":"n-%d"}`, i))
	}
	s.Until("two looks at the database", func() bool {
		return strings.Contains(s.send("ada", "/overview", "", nil).body, "<polyline")
	})
	pages := map[string]string{
		"schedules": "/schedules", "schedule": "/schedules/nightly",
		"inbox": "/inbox", "overview": "/overview", "runs": "/runs", "run": "/runs/" + runOf(t, ended), "run-doubt": "/runs/" + runOf(t, doubt),
		"operations": "/operations", "decision": "/operations/" + string(doubt), "approval": "/operations/" + string(approval),
		"operation": "/operations/" + string(ended), "tools": "/tools", "fleet": "/fleet", "audit": "/audit", "task": "/tasks/task-5?retry=1",
		"search": "/search?q=task-", "empty": "/runs?workflow=none", "run-blocked": "/runs/" + s.Blocked().String(),
	}
	pages["run-steps"] = "/runs/" + runtest.Checkout(t, s.Scene).String()
	pages["run-agent"] = "/runs/" + runtest.Agent(t, s.Scene).String()
	pages["run-question"] = "/runs/" + runtest.Review(t, s.Scene).String()
	pages["bulk-decision"] = "/bulk/decide?decision=resend&tenant=default"
	pages["run-history"], pages["bulk"] = pages["run-doubt"]+"/history", "/bulk/cancel?workflow=test"
	type page struct{ name, path string }
	todo := make(chan page, len(pages))
	for name, path := range pages {
		todo <- page{name, path}
	}
	close(todo)
	var all sync.WaitGroup
	for range 2 {
		all.Go(func() {
			for at := range todo {
				p := s.open(t, b, "ada", at.path) // a separate window has its own time limit
				switch at.name {
				case "decision", "approval":
					p.eval(`document.querySelector('details.verdict').open = true; true`)
				case "inbox", "run-question":
					p.eval(`document.querySelectorAll('details.answer').forEach(d => { d.open = true }); true`)
				case "schedules":
					p.eval(`document.querySelector('#create').open = true; true`)
				case "schedule":
					p.eval(`document.querySelectorAll('details').forEach(d => { d.open = true }); true`)
				case "tools":
					p.eval(`document.querySelector('details.cli').open = true; true`)
				}
				p.checkViews(src, at.name)
				p.quiet()
				_ = p.Close() // it would keep refreshing
			}
		})
	}
	all.Wait()
}

// A new operator finds an unknown operation, reads its cause and resolves it.
func resolveUnknownOperation(t *testing.T, b *rod.Browser) {
	s := setup(t)
	id := s.Doubt("mail", mail, `{"to":"ann@example.com"}`)
	s.Until("the number in the title", func() bool { return strings.Contains(s.send("otto", "/inbox", "", nil).body, "<title>(1)") })
	p := s.open(t, b, "otto", "/")
	p.says("Inbox")
	p.says("no response, and the tool is not idempotent")
	p.follow("#items tbody a")
	p.says("connection reset by peer")          // the evidence
	p.says("ann@example.com")                   // the request
	p.says("The tool does not support queries") // why there is no further evidence
	p.says("not allowed")                       // the unavailable decisions
	p.says("cannot be undone")
	if err := p.find("details.verdict summary").Click(proto.InputMouseButtonLeft, 1); err != nil {
		t.Fatal(err)
	}
	p.typeIn("#remote_id", "msg_77")
	p.typeIn("#happened-reason", "seen in the mailbox of the customer")
	if got := p.eval(`document.querySelector('a[target=_blank][href*="mail.example.com"]').href`); got != "https://mail.example.com/sent?q="+url.QueryEscape(string(id)) {
		t.Errorf("it is looked up at %s", got)
	}
	p.submit("details.verdict[open] button")
	p.says("Decision recorded")
	p.says("succeeded")
	p.says("decided by an operator")
	p.quiet()
	if s.Status(id) != "succeeded" || s.Column(id, "remote_id") != "msg_77" || s.Column(id, "resolved_by") != "operator" {
		t.Errorf("it is %s, %s, by %s", s.Status(id), s.Column(id, "remote_id"), s.Column(id, "resolved_by"))
	}
	p.visit("/inbox")
	p.says("The inbox is empty")
	p.visit("/audit?actor=otto")
	p.says("seen in the mailbox of the customer")
	p.quiet()
}

// Submit every action through its form.
func submitEveryAction(t *testing.T, b *rod.Browser) {
	s := setup(t)
	doubts := map[string]string{}
	for _, name := range []string{"did_not_happen", "resend", "settle", "assign"} {
		doubts[name] = string(s.Doubt("mail", mail, `{"for":"`+name+`"}`))
	}
	approve, deny := s.Plan("wire", wire, `{"iban":"DE1"}`)[0], s.Plan("wire", wire, `{"iban":"DE2"}`)[0]
	cancel := runOf(t, s.Plan("mail", mail, `{"n":3}`)[0])
	asked := string(s.Doubt("charge", charge, `{"n":4}`))
	_, _ = s.Doubt("charge", charge, `{"n":5}`), s.Doubt("charge", charge, `{"n":6}`)
	p := s.open(t, b, "ada", "/inbox")
	act := func(path, form string, fill func(p *tab), button ...string) *tab {
		t.Helper()
		p.visit(path)
		p.eval(`document.querySelectorAll('details').forEach(d => { d.removeAttribute('name'); d.open = true }); true`)
		p.typeIn(form+" [name=reason]", "because")
		if fill != nil {
			fill(p)
		}
		p.submit(form + " " + cmp.Or(strings.Join(button, " "), "button"))
		return p
	}
	card := func(id string) string { return "/operations/" + id }
	form := func(name string) string { return `form:has([value="` + name + `"])` }
	steps := map[string]func(){
		"continue a blocked run": func() {
			run := "/runs/" + s.Blocked().String()
			p.visit("/inbox")
			p.says(`Call "payment" to pay`)
			act(run, `form[action$="/continue"]`, nil).says("The run continues")
		},
		"signal and answer": func() {
			run := runtest.Review(t, s.Scene)
			act("/runs/"+run.String(), "#signal", func(p *tab) { p.typeIn("#signal-name", "ping") }).says("1 sent and not received")
			act("/inbox", "#questions form", func(p *tab) { p.find("#questions [type=checkbox]").MustClick() }).says("Signal sent")
			runtest.Await(t, s.Scene, run, "succeeded")
		},
		"did not happen": func() {
			id := doubts["did_not_happen"]
			act(card(id), form("did_not_happen"), func(p *tab) { p.typeIn("#did_not_happen-confirm", id[len(id)-4:]) }).says("Decision recorded")
		},
		"resend": func() {
			id := doubts["resend"]
			act(card(id), form("resend"), func(p *tab) {
				p.find("#dup").MustClick()
				p.typeIn("#resend-confirm", id[len(id)-4:])
			}).says("Resend authorized")
		},
		"settle": func() {
			act(card(doubts["settle"]), form("settle"), func(p *tab) { p.typeIn("#external", "OPS-4711") }).says("Settled.")
		},
		"allow a repeat": func() {
			once := tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: 1, OnceWithinMS: 3_600_000}
			holder, repeat := s.Plan("payout", once, `{}`)[0], s.Plan("payout", once, `{}`)[0]
			p.visit(card(string(repeat)))
			p.says("Waiting as a repeat")
			s.Succeed("payout")
			if _, err := s.Worker.DecideRepeats(t.Context()); err != nil {
				t.Fatal(err)
			}
			act(card(string(repeat)), form("allow_repeat"), nil).says("One repeat is allowed")
			p.says(string(holder))
			p.submit(".banner.warn a")
			p.says("allowed once by an operator")
		},
		"assign": func() { act(card(doubts["assign"]), form("assign"), nil).says("assigned to ada") },
		"snooze": func() {
			act(card(doubts["assign"]), form("snooze"), nil).says("Snoozed.")
			p.visit("/inbox?snoozed=1")
			p.says("snoozed until")
		},
		"care for many": func() {
			list := []protocol.OperationID{s.Doubt("refund", mail, `{"to":"dan"}`), s.Doubt("refund", mail, `{"to":"eve"}`)}
			tick := func(p *tab) {
				all := p.eval(`document.querySelector('#tick-all').click(); String(document.querySelector('#items input:not(:checked)'))`)
				if all != "null" {
					t.Errorf("%s is not ticked with all", all)
				}
				p.eval(`for (const b of document.querySelectorAll('#items input')) b.checked = b.closest('tr').innerText.includes('refund'); true`)
			}
			act("/inbox", "#care", tick).says("Assigned.")
			p.says("refund (none) of dan")
			act("/inbox", "#care", tick, "[value=snooze]").says("Snoozed.")
			for _, id := range list {
				if got := s.Text(`SELECT assigned_to || ' ' || (snoozed_until > now()) FROM leasehold.operation_desk WHERE operation_id = $1`, string(id)); got != "ada true" {
					t.Errorf("%s: %q", id, got)
				}
			}
		},
		"ask the tool": func() { act(card(asked), form("query"), nil).says("Query scheduled") },
		"ask about all doubts of a tool": func() {
			act("/inbox", `form[action="/query"]`, nil).says("Query scheduled")
		},
		"look at a contradiction": func() {
			id := string(s.contradicted())
			p.visit("/inbox")
			p.says("contradiction review")
			act(card(id), form("acknowledge"), nil).says("Contradiction acknowledged")
		},
		"approve": func() { act(card(string(approve)), form("approve"), nil).says("Approved.") },
		"deny":    func() { act(card(string(deny)), form("deny"), nil).says("Denied.") },
		"cancel": func() {
			act("/runs/"+cancel+"/cancel", `form[action$="/cancel"]`, func(p *tab) { p.typeIn("#cancel-confirm", cancel[len(cancel)-4:]) }).says("Run cancelled")
			task := s.Text(`SELECT task_id FROM leasehold.agent_runs WHERE run_id = $1`, cancel)
			act("/tasks/"+task+"?retry=1", `form[action="/retry"]`, nil).says("The task has a new run")
		},
		"pause": func() {
			act("/tools", `form[action="/tools/pause"]:has([value="wire"])`, nil).says("The tool is paused")
			act("/tools", `form[action="/tools/resume"]:has([value="wire"])`, nil).says("Tool resumed")
		},
		"pause a queue": func() {
			act("/overview", `form[action="/queues/pause"]`, func(p *tab) { p.typeIn("#queue-name", "default") }).says("The queue is paused")
			p.says("ada: because")
			p.says("Resume default")
			act("/overview", `form[action="/queues/resume"]`, nil).says("Queue resumed")
		},
	}
	for _, f := range steps {
		f()
	}
	// The gate comes last, because closing it blocks the other actions.
	act("/overview", `form[action="/gate"]`, func(p *tab) { p.find("#gate-state").MustSelect("closed: nothing is written") }).says("The gate is closed: because")
	act("/overview", `form[action="/gate"]`, func(p *tab) { p.find("#gate-state").MustSelect("open: normal operation") }).says("The gate is set")
	if got := s.Text(`SELECT string_agg(DISTINCT action, ' ' ORDER BY action) FROM leasehold.audit_log WHERE actor = 'ada' AND reason = 'because'`); got !=
		"acknowledge allow_repeat approve assign authorize cancel continue deny gate pause_queue pause_tool query resolve resume_queue resume_tool retry settle signal snooze" {
		t.Errorf("the audit log has %q", got)
	}
	p.quiet()
}

// Use only the keyboard to skip the navigation, open the operation from the list and resolve it.
func resolveByKeyboard(t *testing.T, b *rod.Browser) {
	s := setup(t)
	id := s.Doubt("mail", mail, `{"to":"ann"}`)
	p := s.open(t, b, "otto", "/inbox")
	p.press(input.Tab)
	if got := p.eval(`document.activeElement.textContent`); got != "Skip to the content" {
		t.Fatalf("first comes %q", got)
	}
	p.press(input.Enter)
	p.reach("#items a")
	p.enter()
	p.says("Actions")
	p.reach("details.verdict > summary")
	p.press(input.Enter)
	p.reach("#remote_id")
	p.press('m', '7')
	p.reach("#happened-reason")
	p.press('s', 'e', 'e', 'n')
	p.reach("details.verdict button")
	p.enter()
	p.says("Decision recorded")
	p.quiet()
	if s.Status(id) != "succeeded" || s.Column(id, "remote_id") != "m7" {
		t.Errorf("it is %s, %s", s.Status(id), s.Column(id, "remote_id"))
	}
}

func refreshKeepsFormInput(t *testing.T, b *rod.Browser) {
	s := setup(t)
	p := s.open(t, b, "otto", "/inbox")
	p.says("The inbox is empty")
	id := s.Doubt("mail", mail, `{"to":"ann"}`)
	fresh := func(js string) {
		t.Helper()
		s.Until(js, func() bool { return p.eval("String(Boolean("+js+"))") == "true" })
	}
	fresh(`document.querySelector('#items tbody a')`)
	// A box is ticked while a refresh is in flight, and the response has another list.
	p.eval(`const load = fetch
		window.fetch = async (...args) => {
			const response = await load(...args), text = await response.text()
			return { ok: true, text: async () => {
				document.querySelector('#items').dataset.stale = 'yes'
				document.querySelector('#items input').checked = true
				setTimeout(() => { window.refreshed = true })
				return text
			} }
		}; true`)
	s.Doubt("mail", mail, `{"to":"bob"}`)
	fresh(`window.refreshed`)
	if got := p.eval(`String(document.querySelectorAll('#items :checked').length)`); got != "1" {
		t.Errorf("%s boxes are ticked after the refresh, want 1", got)
	}
	p.visit("/operations/" + string(id))
	p.eval(`document.querySelector('details.verdict').open = true; document.querySelector('#happened-reason').focus(); true`)
	p.typeIn("#happened-reason", "half a sen")
	if got := s.send("vera", "/live", "", func(r *http.Request) {
		ctx, stop := context.WithTimeout(r.Context(), time.Second)
		t.Cleanup(stop)
		*r = *r.WithContext(ctx)
	}); !strings.Contains(got.body, "event: tick") {
		t.Errorf("a stream: %d %q", got.status, got.body)
	}
	if got := p.eval(`document.querySelector('#happened-reason').value`); got != "half a sen" {
		t.Errorf("what was written is %q", got)
	}
	p.quiet()
}

func bulkActionContinues(t *testing.T, b *rod.Browser) {
	s := setup(t)
	tasks := make([]store.NewTask, 201)
	for i := range tasks {
		tasks[i] = store.NewTask{TaskID: protocol.TaskID(fmt.Sprint("import-", i)), Workflow: "import"}
	}
	if _, err := s.Operator.CreateTasks(t.Context(), store.Actor{Name: "test"}, tasks); err != nil {
		t.Fatal(err)
	}
	p := s.open(t, b, "otto", "/runs?workflow=import")
	p.follow(`a[href^="/bulk/cancel"]`)
	p.says("201 run(s) match")
	p.typeIn("#bulk-reason", "wrong file")
	p.find("main form button").MustClick()
	p.find(`body:has(progress[value="201"]) footer`)
	p.says("201 cancelled, 0 skipped")
	p.checkViews(axe(t), "bulk-finished")
	p.quiet()
}
