//go:build suite && frameworks

package python_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/internal/testutil/pythontest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
)

// billingSite runs frameworks/billing.py with one framework.
type billingSite struct {
	*site
	framework

	model  *faultyModel
	worker *lab.Process
	// tasks are the long conversations, which meet each fault together. Each id is also a workflow and a prompt.
	tasks []string
}

func frameworkVenv(t *testing.T, requirements string) string {
	t.Helper()
	return pythontest.Venv(t, programs.Root, "test/python/testdata/frameworks/requirements/"+requirements+".txt", "--no-deps")
}

func newBillingSite(t *testing.T, f framework) *billingSite {
	t.Helper()
	s := &billingSite{framework: f, tasks: []string{"whole", "streamed"}}
	s.site = newSiteIn(t, frameworkVenv(t, f.requirements), "frameworks.billing:app", "[whole, streamed, feature]", "[]")
	s.addMCPServer()
	s.model = startFaultyModel(s.site)
	s.config += fmt.Sprintf("models: [{name: main, model: scripted, api: %s, base_url: %q}]\n", f.api, s.model.BaseURL)
	s.shortenLeases()
	s.startServers(s.tools)
	s.environ = append(s.environ, "FRAMEWORK="+f.name)
	s.startServers(s.workflows)
	s.startRoles("dispatcher", "reconciler")
	s.startWorker()
	return s
}

// addMCPServer configures the tools of mcp_bank.py.
func (s *billingSite) addMCPServer() {
	environment := frameworkVenv(s.t, "all")
	entry := fmt.Sprintf("  - {name: giro.*, kind: mcp, config: {server: {command: %q, args: [%q, %q]}}}\n",
		environment+"/bin/python3", programs.Root+"/test/python/testdata/frameworks/mcp_bank.py", s.service.address)
	s.config = strings.Replace(s.config, "tools:\n", "tools:\n"+entry, 1)
}

// newAgentSite runs the workflows that a module adds to billing.py, on a model without faults.
func newAgentSite(t *testing.T, module, workflows, api string, script func(modeltest.Request) modeltest.Reply) *billingSite {
	t.Helper()
	model := modeltest.Start(script)
	t.Cleanup(model.Close)
	s := &billingSite{site: newSiteIn(t, frameworkVenv(t, "all"), "frameworks.billing:app", workflows, "[]")}
	s.config += fmt.Sprintf("models: [{name: main, model: scripted, api: %s, base_url: %q}]\n", api, model.BaseURL)
	s.workflows.app = "frameworks." + module + ":app"
	s.shortenLeases()
	s.startServers(s.tools, s.workflows)
	s.startRoles("dispatcher", "reconciler")
	s.startWorker()
	return s
}

// killWorker and killApp also start the next process.
func (s *billingSite) killWorker() {
	s.worker.Kill()
	s.startWorker()
}

func (s *billingSite) killApp() {
	s.workflows.Kill()
	s.startServers(s.workflows)
}

// runUntilSignal submits a task that has its workflow's name.
func (s *site) runUntilSignal(workflow, signal string) {
	s.t.Helper()
	s.awaitSignalWait(s.Submit(store.NewTask{TaskID: protocol.TaskID(workflow), Workflow: workflow}), signal)
}

func (s *site) awaitSignalWait(run protocol.RunID, signal string) {
	s.t.Helper()
	s.awaitHealthy("the run waits for the signal "+signal, func() bool {
		return s.Number(`SELECT count(*) FROM leasehold.run_journal WHERE run_id = $1 AND payload::jsonb->'events' ? $2`, run.String(), signal) > 0
	})
}

func (s *site) stayHealthy(d time.Duration) {
	s.t.Helper()
	began := time.Now()
	s.awaitHealthy(d.String()+" have passed", func() bool { return time.Since(began) > d })
}

func (s *billingSite) startWorker() {
	s.worker = s.Start("leasehold", s.As("worker"), lab.WithFile(s.File(s.config)))
}

// awaitHealthy is await, but fails at once if a run is blocked or has raised an error.
func (s *site) awaitHealthy(what string, met func() bool) {
	s.t.Helper()
	s.await(what, func() bool {
		if bad := s.Text(`SELECT string_agg(concat_ws(' ', task_id, kind, payload), ', ') FROM leasehold.run_journal JOIN leasehold.agent_runs USING (run_id)
			WHERE kind IN ('fail', 'retry') OR payload::jsonb ? 'blocked'`); bad != "null" {
			s.t.Fatalf("before %s: %s", what, bad)
		}
		return met()
	})
}

func (s *billingSite) awaitApprovals(bill string) {
	s.t.Helper()
	s.awaitHealthy("the calls for the "+bill+" need approval", func() bool {
		return s.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE hold = 'approval' AND strpos(request_body::text, $1) > 0`, bill) == int64(len(s.tasks))
	})
}

// decide approves or denies the waiting call of each task.
func (s *billingSite) decide(decision func(context.Context, store.Approval) error) {
	s.t.Helper()
	for _, task := range s.tasks {
		a := store.Approval{ValidFor: time.Hour, Actor: tester}
		s.must(s.Probe.QueryRow(s.Ctx, `SELECT o.operation_id, o.request_digest FROM leasehold.tool_operations o JOIN leasehold.agent_runs r USING (run_id)
			WHERE r.task_id = $1 AND o.hold = 'approval' AND o.status = 'prepared'`, task).Scan(&a.OperationID, &a.Digest))
		s.must(decision(s.Ctx, a))
	}
}
