//go:build full && frameworks

package python_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/pythontest"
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

func (s *billingSite) startWorker() {
	s.worker = s.Start("leasehold", s.As("worker"), lab.WithFile(s.File(s.config)))
}

// awaitHealthy is await, but fails at once if a run is blocked or has raised an error.
func (s *site) awaitHealthy(what string, met func() bool) {
	s.t.Helper()
	s.await(what, func() bool {
		if bad := s.Text(`SELECT string_agg(kind || payload::text, ', ') FROM leasehold.run_journal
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
