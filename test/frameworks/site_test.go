//go:build suite && frameworks

package frameworks_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/frameworks/internal/billing"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// framework is a module, and an API that its client speaks. ONLY selects by name.
type framework struct{ name, module, api string }

var frameworks = []framework{
	{"go-anthropic", "anthropic", "anthropic"},
	{"go-eino", "eino", "chat"},
	{"go-genkit", "genkit", "chat"},
	{"go-langchain", "langchain", "chat"},
	{"go-openai-chat", "openai", "chat"},
	{"go-openai-responses", "openai", "responses"},
}

var programs lab.Programs

func TestMain(m *testing.M) {
	for _, f := range frameworks {
		programs.Extra = append(programs.Extra, "./test/frameworks/"+f.module)
	}
	os.Exit(labtest.Run(m, &programs))
}

// site is a database, a service and a model, with the processes of one framework's program.
type site struct {
	*lab.World
	framework

	t       *testing.T
	service *lab.Tool
	model   *model
	config  string
	worker  *lab.Process
	// senders are the dispatcher and the reconciler.
	senders []*lab.Process
	// mayFail lets runs fail while the test waits.
	mayFail bool
}

// eachFramework runs a test on a new site for each framework. No process has been started.
func eachFramework(t *testing.T, test func(*site)) {
	t.Parallel()
	for _, f := range frameworks {
		t.Run(f.name, func(t *testing.T) {
			t.Parallel()
			test(newSite(t, f))
		})
	}
}

// configuration has default settings, except that a killed worker's leases expire soon.
const configuration = `
worker: {lease_ttl: 3s, heartbeat_interval: 1s, heartbeat_timeout: 900ms, trust_margin: 100ms}
reconciler: {interval: 500ms}
http: {listen: "127.0.0.1:0"}
models: [{name: main, model: scripted, api: %s, base_url: %q}]
tools:
  - {name: bank.pay, kind: http, config: &bank {url: %[3]q, remote_id: /id, query: {url: %[3]q}, capabilities: {class: operation_query, max_request: 30s}}}
  - {name: wire, kind: http, config: *bank}
  - {name: refund, kind: http, config: *bank}
`

func newSite(t *testing.T, f framework) *site {
	t.Helper()
	s := &site{World: labtest.New(t, &programs), framework: f, t: t, service: lab.NewTool(t)}
	s.model = startModel(s)
	s.config = s.File(s.configuration())
	s.service.Change(func(service *lab.Tool) {
		service.Reply = func(a *lab.Arrival) json.RawMessage {
			return fmt.Appendf(nil, `{"id":%q,"text":"a receipt","bill":%s}`, a.Op, a.Body)
		}
	})
	return s
}

func (s *site) configuration() string {
	return fmt.Sprintf(configuration, s.api, s.model.BaseURL, s.service.URL+"/effects")
}

func (s *site) start(role string, options ...lab.Option) *lab.Process {
	s.t.Helper()
	return s.Start(s.module, append(options, s.As(role), lab.WithFile(s.config), lab.Env("API="+s.api))...)
}

func (s *site) startAll(workerOptions ...lab.Option) {
	s.t.Helper()
	s.senders = []*lab.Process{s.start("dispatcher"), s.start("reconciler")}
	s.worker = s.start("worker", workerOptions...)
}

func (s *site) cli(args ...string) string {
	s.t.Helper()
	environ := s.AsOperator()
	return programs.Run(s.t, s.t.TempDir(), environ, s.module, append([]string{"--config", s.config}, args...)...).Must(s.t)
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// submit creates the tasks NAME-whole and NAME-streamed, whose model follows a script.
func (s *site) submit(name, variant string, script script) (tasks []string) {
	s.t.Helper()
	for _, form := range []string{"whole", "streamed"} {
		task, job := name+"-"+form, billing.Job{Stream: form == "streamed", Variant: variant}
		s.model.scripts.Store(task, script)
		input, err := json.Marshal(job)
		s.must(err)
		s.Submit(store.NewTask{TaskID: protocol.TaskID(task), Workflow: "bills", Input: input})
		tasks = append(tasks, task)
	}
	return tasks
}

// await waits for a condition. It fails at once if a run is blocked or has raised an error, or if a call needs review.
func (s *site) await(what string, met func() bool) {
	s.t.Helper()
	s.Within(lab.Limit, 200*time.Millisecond, what, func() bool {
		if bad := s.Text(`SELECT string_agg(problem, E'\n') FROM (
			SELECT concat_ws(' ', task_id, kind, payload) FROM leasehold.run_journal JOIN leasehold.agent_runs USING (run_id)
			WHERE kind = 'retry' OR kind = 'fail' AND NOT $1 OR payload::jsonb ? 'blocked'
			UNION ALL SELECT operation_id || ' ' || attention FROM leasehold.tool_operations) p (problem)`, s.mayFail); bad != "null" {
			s.t.Fatalf("before %s: %s", what, bad)
		}
		return met()
	})
}

func (s *site) awaitEnd() {
	s.t.Helper()
	s.await("all runs end", func() bool {
		return s.Number(`SELECT count(*) FROM leasehold.agent_runs WHERE finished_at IS NULL`) == 0
	})
}

// awaitApprovals waits until n calls for a bill need approval, and no run has a lease.
func (s *site) awaitApprovals(bill string, n int) {
	s.t.Helper()
	s.await("the calls for the "+bill+" need approval", func() bool {
		return s.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE hold = 'approval' AND request_body::jsonb->>'name' = $1`, bill) == int64(n) &&
			s.Number(`SELECT count(owner) FROM leasehold.worker_leases`) == 0
	})
}

// decide approves or denies the waiting call of each task.
func (s *site) decide(tasks []string, decision func(context.Context, store.Approval) error) {
	s.t.Helper()
	for _, task := range tasks {
		a := store.Approval{ValidFor: time.Hour, Actor: store.Actor{Name: "test", Reason: "a test"}}
		s.must(s.Probe.QueryRow(s.Ctx, `SELECT o.operation_id, o.request_digest FROM leasehold.tool_operations o JOIN leasehold.agent_runs r USING (run_id)
			WHERE r.task_id = $1 AND o.hold = 'approval' AND o.status = 'prepared'`, task).Scan(&a.OperationID, &a.Digest))
		s.must(decision(s.Ctx, a))
	}
}

// effectOf returns the task of a request to the service, and its bill's name, such as "rent" or "refund rent".
func effectOf(a lab.Arrival) (task, name string) {
	var request struct {
		billing.Bill
		Refund *billing.Bill
	}
	json.Unmarshal(a.Body, &request)
	if request.Refund != nil {
		return request.Refund.Task, "refund " + request.Refund.Name
	}
	return request.Task, request.Name
}

// effects returns a task's entries in the service's log, oldest first.
func (s *site) effects(task string) (names []string) {
	for _, a := range s.service.All() {
		if of, name := effectOf(a); of == task {
			names = append(names, name)
		}
	}
	return names
}

// expect waits until each task has succeeded with the answer. It must have had exactly these effects, in any order.
func (s *site) expect(tasks []string, answer string, effects ...string) {
	s.t.Helper()
	slices.Sort(effects)
	for _, task := range tasks {
		run := s.ActiveRun(protocol.TaskID(task))
		s.await(task+" ends", func() bool { return slices.Contains([]string{"succeeded", "failed"}, s.Run(run).Status) })
		if got := s.Text(`SELECT result::text FROM leasehold.agent_runs WHERE run_id = $1`, run.String()); got != strconv.Quote(answer) {
			s.t.Errorf("%s has returned %s, want %q: %+v", task, got, answer, s.Run(run))
		}
		if got := s.effects(task); !slices.Equal(slices.Sorted(slices.Values(got)), effects) {
			s.t.Errorf("%s has the effects %q, want %q", task, got, effects)
		}
	}
}
