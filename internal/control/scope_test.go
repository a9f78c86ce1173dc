package control_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/testutil/runtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func TestStoreRefusesALimitedCallerWhoseScopeWasNotApplied(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	run := s.populate("acme").run
	for _, p := range []access.Person{user(access.Admin, "acme"), user(access.Submitter, ""), {Name: "no role"}} {
		ctx := control.WithCaller(t.Context(), p)
		_, read := s.Operator.GetRun(ctx, run)
		_, result := s.Operator.TaskResult(ctx, "acme-task", 0)
		_, create := s.Operator.CreateTasks(ctx, founder, []store.NewTask{{TaskID: "t", Workflow: "w"}})
		for i, err := range []error{read, result, create, s.Operator.CancelRun(ctx, run, founder), s.Operator.Ping(ctx)} {
			if !errors.Is(err, control.ErrForbidden) || errors.Is(err, protocol.ErrOutcomeUnknown) {
				t.Errorf("%+v, call %d: %v", p, i, err)
			}
		}
	}
}

func TestSubmitterStaysWithinItsScope(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.populate("globex")
	const (
		mail     = `{"id":"a","tool":"mail","request":{}}`
		question = `{"steps":[{"id":"a","signal":"ok","question":"Send?"},{"id":"b","signal":"paid"}]}`
	)
	s.ask(s.create(founder, store.NewTask{TaskID: "asking", Tenant: "acme", Workflow: "order"}))
	s.create(founder, store.NewTask{TaskID: "payroll", Tenant: "acme", Workflow: "payroll"})
	s.create(founder, store.NewTask{TaskID: "refund", Tenant: "acme", Workflow: "plan", Input: json.RawMessage(`{"steps":[{"id":"a","tool":"refund"}]}`)})
	shop := access.Person{Name: "shop", Role: access.Submitter, Scope: access.Scope{
		Tenants: "acme", Workflows: "plan,agent,order,compensation", Tools: "mail", Signals: "ok,paid,answer,limits",
	}}
	task := func(id, workflow, input string) string {
		return fmt.Sprintf(`{"task_id":%q,"workflow":%q,"input":%s}`, id, workflow, input)
	}
	create := func(id, workflow, input string) string { return "POST /api/v1/tasks " + task(id, workflow, input) }
	signal := func(id, name, more string) string {
		return fmt.Sprintf(`POST /api/v1/tasks/%s/signals {"name":%q%s}`, id, name, more)
	}
	for _, c := range []struct {
		name, request string
		want          int
	}{
		{"allowed plan", create("plan", "plan", `{"steps":[`+mail+`]}`), http.StatusOK},
		{"its result", "GET /api/v1/tasks/plan/result", http.StatusOK},
		{"other workflow", create("x", "payroll", `{}`), http.StatusForbidden},
		{"compensation", create("x", "compensation", `{}`), http.StatusForbidden},
		{"other tool", create("x", "plan", `{"steps":[`+mail+`,{"tool":"refund"}]}`), http.StatusForbidden},
		{"other tool, overridden in another case", create("x", "plan", `{"steps":[{"tool":"refund","Tool":"mail"}]}`), http.StatusForbidden},
		{"other steps in another case", create("x", "plan", `{"\u017fteps":[{"TOOL":"refund"}],"steps":[`+mail+`]}`), http.StatusForbidden},
		{"other tool to compensate", create("x", "plan", `{"steps":[{"tool":"mail","compensate":{"tool":"refund"}}]}`), http.StatusForbidden},
		{"allowed agent", create("agent", "agent", `{"tools":["mail"],"agents":{"a":{"tools":["mail"]}}}`), http.StatusOK},
		{"other tool of an agent", create("x", "agent", `{"tools":["mail","refund"]}`), http.StatusForbidden},
		{"other tool of a sub-agent", create("x", "agent", `{"agents":{"a":{"agents":{"b":{"tools":["refund"]}}}}}`), http.StatusForbidden},
		{"one bad task in a batch", `POST /api/v1/task-batches {"tasks":[` + task("x", "order", "1") + "," + task("y", "payroll", "1") + "]}", http.StatusForbidden},
		{"id of a scheduled task", create("schedule/globex-nightly/trigger/k", "order", `{}`), http.StatusForbidden},
		{"id of an MCP call", create("mcp-call/0/000000001", "order", `{}`), http.StatusForbidden},
		{"id of another tenant", create("globex-task", "order", `{}`), http.StatusConflict},
		{"start with that id", signal("globex-task", "paid", `,"start":`+task("globex-task", "order", "1")), http.StatusConflict},
		{"start of another tool", signal("x", "paid", `,"start":`+task("x", "plan", `{"steps":[{"tool":"refund"}]}`)), http.StatusForbidden},
		{"start with an answer", signal("x", "ok", `,"start":`+task("x", "plan", question)), http.StatusForbidden},
		{"start with a signal", signal("waits", "paid", `,"start":`+task("waits", "plan", question)), http.StatusOK},
		{"answer to a plan's future question", signal("waits", "ok", ""), http.StatusForbidden},
		{"answer to an agent", signal("agent", "limits", ""), http.StatusForbidden},
		{"answer to an open question", signal("asking", "answer", ""), http.StatusForbidden},
		{"answer with a start", signal("asking", "answer", `,"start":`+task("asking", "order", "null")), http.StatusForbidden},
		{"named question", signal("asking", "paid", `,"question":"ask"`), http.StatusForbidden},
		{"other signal", signal("asking", "approved", ""), http.StatusForbidden},
		{"allowed signal", signal("asking", "paid", ""), http.StatusOK},
		{"signal to another workflow", signal("payroll", "paid", ""), http.StatusNotFound},
		{"signal to a plan with another tool", signal("refund", "paid", ""), http.StatusNotFound},
		{"result of another workflow", "GET /api/v1/tasks/payroll/result", http.StatusNotFound},
		{"result of a plan with another tool", "GET /api/v1/tasks/refund/result", http.StatusNotFound},
	} {
		if status, body := s.send(shop, c.request); status != c.want || strings.Contains(body, "globex-flow") {
			t.Errorf("%s: %d %s, want %d", c.name, status, body, c.want)
		}
	}
	const written = `SELECT string_agg(a.action || ' ' || t.tenant_id || '/' || t.task_id, ', ' ORDER BY a.audit_id)
	  FROM leasehold.audit_log a JOIN leasehold.agent_tasks t USING (task_id) WHERE a.actor = 'shop'`
	if got := s.Text(written); got != "create acme/plan, create acme/agent, create acme/waits, signal acme/waits, signal acme/asking" {
		t.Errorf("the submitter wrote: %s", got)
	}
}

func TestTokenWithoutToolsNamesNoTool(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	const plan = `{"steps":[{"id":"a","tool":"refund","request":{}}]}`
	bare, all := user(access.Submitter, ""), user(access.Submitter, "")
	all.Scope.Tools = access.AllTools
	for i, c := range []struct {
		who             access.Person
		workflow, input string
		want            int
	}{
		{all, "plan", plan, http.StatusOK},
		{all, "agent", `{"tools":["refund"]}`, http.StatusOK},
		{user(access.Operator, "default"), "plan", plan, http.StatusOK},
		{bare, "order", plan, http.StatusOK},
		{bare, "plan", `{"steps":[{"id":"a","signal":"paid"}]}`, http.StatusOK},
		{bare, "agent", `{"prompt":"Hello"}`, http.StatusOK},
		{bare, "plan", plan, http.StatusForbidden},
		{bare, "agent", `{"tools":["refund"]}`, http.StatusForbidden},
		{bare, "agent", `{"agents":{"a":{"tools":["refund"]}}}`, http.StatusForbidden},
	} {
		task := fmt.Sprintf(`{"task_id":"t%d","workflow":%q,"input":%s}`, i, c.workflow, c.input)
		for _, request := range []string{"POST /api/v1/tasks " + task, fmt.Sprintf(`POST /api/v1/tasks/t%d/signals {"name":"message","data":"hi","start":%s}`, i, task)} {
			if c.want == http.StatusOK && strings.Contains(request, "/signals") {
				continue
			}
			if status, body := s.send(c.who, request); status != c.want || status != http.StatusOK && !strings.Contains(body, "add tools=refund") {
				t.Errorf("%+v, %s: %d %s, want %d", c.who, request, status, body, c.want)
			}
		}
	}
	// A webhook's token signals the plans of others, and needs no tool for that.
	for _, who := range []access.Person{bare, all} {
		for _, request := range []string{"GET /api/v1/tasks/t0/result", `POST /api/v1/tasks/t0/signals {"name":"paid"}`} {
			if status, body := s.send(who, request); status != http.StatusOK {
				t.Errorf("%+v, %s: %d %s", who, request, status, body)
			}
		}
	}
}

func TestSubmitterCannotAnswerAQuestionBeforeItIsAsked(t *testing.T) {
	t.Parallel()
	overAPI := func(role access.Role) func(*site, string) error {
		return func(s *site, name string) error {
			request := fmt.Sprintf(`POST /api/v1/tasks/order/signals {"name":%q,"data":"early"}`, name)
			if status, body := s.send(user(role, ""), request); status != http.StatusOK {
				return errors.New(body)
			}
			return nil
		}
	}
	inSQL := func(role string) func(*site, string) error {
		return func(s *site, name string) error {
			_, err := store.SignalTask(s.t.Context(), s.DB.Pool(s.t, role), store.Signal{TaskID: "order", Name: name, Data: []byte(`"early"`)})
			return err
		}
	}
	namedLikeASubmitter := func(s *site, name string) error {
		_, err := s.service.SendSignal(s.t.Context(), store.Signal{TaskID: "order", Name: name, Data: []byte(`"early"`)}, store.Actor{Name: "ann (submitter)"})
		return err
	}
	asStored := func(sql string) func(*site, string) error {
		return func(s *site, name string) error {
			_, err := s.Probe().Exec(s.t.Context(), sql, name)
			return err
		}
	}
	for name, c := range map[string]struct {
		send func(*site, string) error
		want string
	}{
		"submitter token": {overAPI(access.Submitter), "asked"},
		"submitter login": {inSQL("submitter"), "asked"},
		"operator token":  {overAPI(access.Operator), "early"},
		"operator login":  {inSQL("operator"), "early"},
		"operator's name": {namedLikeASubmitter, "early"},
		"older row": {asStored(`INSERT INTO leasehold.pending_signals (task_id, run_id, name, data, sender)
		  SELECT task_id, run_id, $1, '"early"', 'app (submitter)' FROM leasehold.agent_runs`), "asked"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t)
			run := runtest.Start(t, s.Scene, workflow.Define("order", func(ctx context.Context, run *workflow.Run, _ struct{}) (string, error) {
				if _, err := workflow.Signal[string]("paid").Receive(ctx, run, "payment"); err != nil {
					return "", err
				}
				return workflow.Signal[string]("approve").Ask(ctx, run, "review", "Refund?").Get(ctx)
			}))
			if err := errors.Join(c.send(s, "approve"), c.send(s, "paid")); err != nil {
				t.Fatal(err)
			}
			s.Until("the run to succeed", func() bool {
				if open, err := s.Operator.ListQuestions(t.Context(), store.Page{}); err == nil && len(open) == 1 && strings.Contains(open[0].Problem, "only an operator") {
					// It fails once the question is answered.
					_, _ = s.Operator.SendSignal(t.Context(), store.Signal{RunID: run, Name: "approve", Question: "review", Data: []byte(`"asked"`)}, founder)
				}
				return s.Text(`SELECT status FROM leasehold.agent_runs`) == "succeeded"
			})
			if got := s.Text(`SELECT result #>> '{}' FROM leasehold.agent_runs`); got != c.want {
				t.Errorf("the answer is %q, want %q", got, c.want)
			}
		})
	}
}

func TestScheduleOfAnotherTenantCannotBeReplacedOrInherited(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.schedule("globex")
	if _, err := s.Operator.TriggerSchedule(t.Context(), "globex-nightly", "secret", founder); err != nil {
		t.Fatal(err)
	}
	p := user(access.Operator, "acme")
	const replace = `POST /api/v1/schedules {"name":"globex-nightly","cron":"@daily","overlap":"skip","replace":true,"task":{"workflow":"w"}}`
	if status, body := s.send(p, replace); status != http.StatusConflict {
		t.Fatalf("replace: %d %s", status, body)
	}
	if err := s.Operator.DeleteSchedule(t.Context(), "globex-nightly", founder); err != nil {
		t.Fatal(err)
	}
	for _, request := range []string{
		replace, "GET /api/v1/schedules", "GET /api/v1/schedules/globex-nightly", "GET /api/v1/audit",
		`POST /api/v1/schedules/globex-nightly/trigger {"key":"k"}`,
	} {
		status, body := s.send(p, request)
		if status != http.StatusOK && !strings.Contains(body, "run-live") || strings.Contains(body, "secret") || strings.Contains(body, founder.Name) {
			t.Errorf("%s: %d %s", request, status, body)
		}
	}
}

func TestLimitedListsAreCompleteAndTheirCursorsNameNoOtherTenant(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	// The tasks share their creation time. More than one scan of other tasks lies between acme's.
	s.Exec(`SET LOCAL session_replication_role = replica;
	  INSERT INTO leasehold.agent_tasks (task_id, tenant_id, workflow, definition_digest, active_run_id, created_at)
	  SELECT lpad(n::text, 4, '0') || '-' || tenant, tenant, 'w', 'x', '00000000-0000-7000-8000-000000000000', timestamptz '2020-01-01Z' + n / 2500 * interval '1 s'
	  FROM generate_series(1, 4999) n, LATERAL (SELECT CASE WHEN n IN (1, 2, 3, 2600) THEN 'acme' ELSE 'globex' END) t(tenant)`)
	ctx := control.WithCaller(t.Context(), user(access.Viewer, "acme"))
	var got []protocol.TaskID
	for p, pages := (store.Page{Limit: 2}), 0; pages < 10; pages++ {
		page, err := s.service.Tasks(ctx, store.TaskFilter{}, p)
		if err != nil || strings.Contains(page.Next.ID, "globex") {
			t.Fatalf("%v, cursor %s %s", err, page.Next.At.Format(time.RFC3339), page.Next.ID)
		}
		for _, task := range page.Items {
			got = append(got, task.TaskID)
		}
		p.After = page.Next
		if p.After.IsZero() {
			break
		}
	}
	if want := []protocol.TaskID{"2600-acme", "0003-acme", "0002-acme", "0001-acme"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestCausesAndWarningsHideTextAboutOtherTenants(t *testing.T) {
	t.Parallel()
	s, ctx := newSite(t), t.Context()
	report := store.WorkerReport{Name: "test", Workflows: []string{"globex-flow"}, Queues: []string{"default"}, Slots: 1}
	if err := s.Worker.ReportWorker(ctx, report, time.Hour); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Operator.PauseQueue(ctx, "paused", store.Actor{Name: "ann", Reason: "globex floods it"}); err != nil {
		t.Fatal(err)
	}
	if err := s.Dispatcher.PauseTool(ctx, "acme-tool", time.Minute, "no account for globex"); err != nil {
		t.Fatal(err)
	}
	create := func(id, queue string) protocol.RunID {
		return s.create(founder, store.NewTask{TaskID: protocol.TaskID(id), Tenant: "acme", Workflow: "w", Queue: queue})
	}
	create("unserved", "default")
	create("paused", "paused")
	op := s.hold("acme", create("calling", "default"), tools.Capabilities{})
	if err := s.Operator.ApproveOperation(ctx, store.Approval{OperationID: op.ID, Digest: op.Digest, ValidFor: time.Hour, Actor: founder}); err != nil {
		t.Fatal(err)
	}
	for _, tenants := range []access.Names{"", "acme"} {
		for _, request := range []string{
			"GET /api/v1/runs?task_id=unserved", "GET /api/v1/runs?task_id=paused", "GET /api/v1/runs?task_id=calling",
			`POST /api/v1/tasks {"task_id":"new` + string(tenants) + `","workflow":"w"}`,
		} {
			if status, body := s.send(user(access.Operator, tenants), request); status != http.StatusOK || strings.Contains(body, "globex") != (tenants == "") {
				t.Errorf("operator of %q: %s: %d %s", tenants, request, status, body)
			}
		}
	}
}
