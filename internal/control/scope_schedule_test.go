package control_test

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// application returns a submitter with every right over its own work.
func application(name string) access.Person {
	return access.Person{Name: name, Role: access.Submitter, Scope: access.Scope{CancelOwn: true, ListOwn: true, SchedulesOwn: true}}
}

// expect sends a request to the API. Its response must have each text, or lack it if the text begins with "!".
func (s *site) expect(p access.Person, request string, want int, texts ...string) {
	s.t.Helper()
	status, body := s.send(p, strings.Replace(request, " /", " /api/v1/", 1))
	ok := status == want
	for _, text := range texts {
		text, absent := strings.CutPrefix(text, "!")
		ok = ok && strings.Contains(body, text) != absent
	}
	if !ok {
		s.t.Fatalf("%s: %s: %d %s, want %d %q", p.Name, request, status, body, want, texts)
	}
}

// tick fires the only schedule as a reconciler would, and returns the task's id.
func (s *site) tick() string {
	s.t.Helper()
	s.Exec(`UPDATE leasehold.schedules SET handled_until = handled_until - interval '1 ms', due_at = now()`)
	due, err := s.Reconciler.DueSchedules(s.t.Context())
	if err != nil || len(due) != 1 {
		s.t.Fatal(due, err)
	}
	a := store.ScheduleAdvance{To: due[0].HandledUntil.Add(time.Millisecond), Fire: true}
	if outcome, err := s.Reconciler.AdvanceSchedule(s.t.Context(), due[0], a); outcome != store.ScheduleFired {
		s.t.Fatal(outcome, err)
	}
	return s.Text(`SELECT last_task_id FROM leasehold.schedules`)
}

const createNightly = `POST /schedules {"name":"nightly","cron":"@daily","overlap":"skip","replace":true,"task":{"workflow":"w","input":"private"}}`

var scheduleRequests = []string{
	"GET /schedules/nightly", `POST /schedules/nightly/update {"cron":"@hourly"}`, `POST /schedules/nightly/update {"task":{"workflow":"w"}}`,
	`POST /schedules/nightly/trigger {"key":"k"}`, "POST /schedules/nightly/pause {}", "POST /schedules/nightly/resume {}", "POST /schedules/nightly/delete {}",
}

func TestSubmitterManagesOnlyItsOwnSchedules(t *testing.T) {
	t.Parallel()
	s, shop, other := newSite(t), application("shop"), application("sho")
	plain := shop
	plain.Scope.SchedulesOwn = false
	s.expect(plain, createNightly, http.StatusForbidden, "schedules=own")
	s.expect(plain, "GET /schedules", http.StatusForbidden, "schedules=own")
	for _, request := range scheduleRequests {
		s.expect(plain, request, http.StatusForbidden, "schedules=own")
	}
	absent := map[string]string{}
	for _, request := range scheduleRequests {
		_, absent[request] = s.send(other, strings.Replace(request, " /", " /api/v1/", 1))
	}

	s.schedule("default")
	s.expect(shop, createNightly, http.StatusOK)
	s.expect(shop, createNightly, http.StatusOK)
	s.expect(shop, strings.Replace(createNightly, "nightly", "default-nightly", 1), http.StatusConflict, "is not yours", "!founder")
	s.expect(shop, "GET /schedules", http.StatusOK, `"name":"nightly"`, `"owner":"shop"`, "!default-nightly")
	s.expect(shop, "GET /schedules/nightly", http.StatusOK, "private")

	const state = `SELECT string_agg(s::text, ',' ORDER BY name) FROM leasehold.schedules s`
	before := s.Text(state)
	s.expect(other, "GET /schedules", http.StatusOK, `"items":[]`)
	s.expect(other, createNightly, http.StatusConflict, "is not yours", "!shop") // although the definition is the same
	for _, request := range scheduleRequests {
		s.expect(other, request, http.StatusNotFound, absent[request])
	}
	if after := s.Text(state); after != before {
		t.Errorf("another submitter has changed %s to %s", before, after)
	}

	s.expect(shop, "POST /schedules/nightly/pause {}", http.StatusOK)
	s.expect(shop, "GET /schedules", http.StatusOK, `"state":"paused"`)
	for _, request := range scheduleRequests {
		s.expect(shop, request, http.StatusOK)
	}
	s.expect(shop, "GET /schedules", http.StatusOK, `"items":[]`)
}

// A name can pass to another owner between the API's check and the change.
func TestDatabaseChecksTheOwnerOfASchedule(t *testing.T) {
	t.Parallel()
	s, ctx, other := newSite(t), t.Context(), store.Actor{Name: "other", Submitter: true}
	s.expect(application("shop"), createNightly, http.StatusOK)
	_, triggerErr := s.Operator.TriggerSchedule(ctx, "nightly", "k", other)
	for action, err := range map[string]error{
		"trigger": triggerErr,
		"update":  s.Operator.UpdateSchedule(ctx, store.ScheduleUpdate{Name: "nightly", Cron: "@hourly"}, other),
		"pause":   s.Operator.PauseSchedule(ctx, "nightly", other),
		"resume":  s.Operator.ResumeSchedule(ctx, "nightly", other),
		"delete":  s.Operator.DeleteSchedule(ctx, "nightly", other),
	} {
		if !errors.Is(err, protocol.ErrNotFound) {
			t.Errorf("%s: %v", action, err)
		}
	}
	n := store.NewSchedule{Name: "nightly", Cron: "@daily", Task: store.NewTask{Workflow: "w"}, Replace: true}
	if err := s.Operator.CreateSchedule(ctx, n, other); !errors.Is(err, protocol.ErrConflict) {
		t.Errorf("replace: %v", err)
	}
}

func TestScheduleTemplateObeysTheSubmittersLimits(t *testing.T) {
	t.Parallel()
	s, shop := newSite(t), application("shop")
	shop.Scope.Tenants, shop.Scope.Workflows, shop.Scope.Tools = "acme", "w,agent", "mail"
	s.expect(shop, createNightly, http.StatusOK)
	s.expect(shop, "GET /schedules/nightly", http.StatusOK, `"tenant_id":"acme"`)
	for task, problem := range map[string]string{
		`{"workflow":"payout"}`:                 "the workflow",
		`{"workflow":"w","tenant_id":"globex"}`: "the tenant",
		`{"workflow":"agent","input":{"model":"m","prompt":"p","tools":["charge"]}}`: "the tool",
	} {
		s.expect(shop, `POST /schedules {"name":"new","cron":"@daily","task":`+task+`}`, http.StatusForbidden, problem)
		s.expect(shop, `POST /schedules {"name":"nightly","cron":"@daily","replace":true,"task":`+task+`}`, http.StatusForbidden, problem)
		s.expect(shop, `POST /schedules/nightly/update {"task":`+task+`}`, http.StatusForbidden, problem)
	}

	// The schedule stays the submitter's, which can stop the operator's template but neither read nor run it.
	ann := access.Person{Name: "ann", Role: access.Operator}
	s.expect(ann, `POST /schedules/nightly/update {"task":{"workflow":"payout","tenant_id":"acme","input":"secret"}}`, http.StatusOK)
	s.expect(shop, "GET /schedules/nightly", http.StatusOK, `"owner":"shop"`, "!secret")
	s.expect(shop, "POST /schedules/nightly/pause {}", http.StatusOK)
	for _, request := range []string{`update {"cron":"@every 1s"}`, `trigger {"key":"k"}`, "resume {}"} {
		s.expect(shop, "POST /schedules/nightly/"+request, http.StatusForbidden, "replace the task first")
	}
	s.expect(shop, createNightly, http.StatusOK)
	s.expect(shop, "POST /schedules/nightly/resume {}", http.StatusOK)

	s.expect(ann, `POST /schedules/nightly/update {"task":{"workflow":"w","tenant_id":"globex"}}`, http.StatusOK)
	s.expect(shop, "GET /schedules/nightly", http.StatusNotFound)
	s.expect(shop, "GET /schedules", http.StatusOK, `"items":[]`)
	s.expect(shop, createNightly, http.StatusConflict)
}

func TestTasksOfAScheduleBelongToItsOwner(t *testing.T) {
	t.Parallel()
	s, shop, other := newSite(t), application("shop"), application("other")
	ann := access.Person{Name: "ann", Role: access.Operator}
	// The application wrote its schedule while its token was an operator's.
	s.expect(access.Person{Name: "shop", Role: access.Operator}, createNightly, http.StatusOK)
	s.expect(shop, createNightly, http.StatusOK)
	s.expect(ann, `POST /schedules/nightly/update {"overlap":"allow","task":{"workflow":"w","input":"edited"}}`, http.StatusOK)
	s.expect(ann, `POST /schedules/nightly/trigger {"key":"k"}`, http.StatusOK)
	tick := s.tick()
	if got := s.Text(`SELECT string_agg(DISTINCT creators, ',') FROM leasehold.agent_tasks`); got != "shop\nann" {
		t.Errorf("the tasks' creators are %q", got)
	}
	s.expect(shop, "GET /tasks", http.StatusOK, tick, "schedule/nightly/trigger/k")
	s.expect(shop, "GET /schedules/nightly", http.StatusOK, tick)
	s.expect(shop, "POST /schedules/nightly/delete {}", http.StatusOK)

	// The next owner of the name gets nothing of these tasks, and does not wait for them.
	s.expect(other, createNightly, http.StatusOK)
	s.expect(other, "GET /schedules/nightly", http.StatusOK, "!schedule/nightly/")
	s.expect(other, `POST /schedules/nightly/trigger {"key":"k"}`, http.StatusConflict, "another tenant or owner")
	s.expect(other, `POST /schedules/nightly/trigger {"key":"new"}`, http.StatusOK)
	s.expect(other, "GET /tasks", http.StatusOK, "trigger/new", "!"+tick, "!trigger/k")

	cancel := "POST /tasks/" + strings.ReplaceAll(tick, "/", "%2F") + `/cancel {"reason":"r"}`
	plain := shop
	plain.Scope.SchedulesOwn = false
	s.expect(other, cancel, http.StatusForbidden)
	s.expect(plain, cancel, http.StatusForbidden)
	s.expect(plain, "GET /tasks", http.StatusOK, `"items":[]`)
	s.expect(shop, cancel, http.StatusOK)
}
