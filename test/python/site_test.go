//go:build suite

package python_test

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/pythontest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// site is a database, a mock service, and the configuration for an app in testdata.
type site struct {
	*lab.World

	t                   *testing.T
	service             *service
	workflows, tools    *appServer
	python, app, config string
	environ             []string
}

// newSite starts no process. The file has default settings, and the tool entries that the CLI prints for rules.
func newSite(t *testing.T, app, workflows, rules string) *site {
	t.Helper()
	return newSiteIn(t, venv(t), app, workflows, rules)
}

// newSiteIn is newSite with another Python environment.
func newSiteIn(t *testing.T, environment, app, workflows, rules string) *site {
	t.Helper()
	s := newEmptySite(t, labtest.New(t, &programs), environment)
	s.app = app
	s.workflows = s.newServer("workflows")
	s.config = s.printEntries(app, rules) + s.workflows.settings(workflows)
	return s
}

// newEmptySite returns a site without an app. It also imports from folders.
func newEmptySite(t *testing.T, world *lab.World, environment string, folders ...string) *site {
	t.Helper()
	bin := filepath.Join(environment, "bin")
	s := &site{World: world, t: t, service: startService(t), python: filepath.Join(bin, "python3")}
	folders = append(folders, filepath.Join(programs.Root, "test/python/testdata"))
	s.environ = append(pythontest.Environ(environment, programs.Root, strings.Join(folders, ":")), "SERVICE="+s.service.address)
	s.tools = s.newServer("tools")
	t.Cleanup(s.explainFailure)
	return s
}

func (s *site) printEntries(app, rules string) string {
	s.t.Helper()
	return s.Leasehold(s.environ, "tool", "entries", "--app", app, "--config", s.File("tools: "+rules),
		"--base-url", "http://"+s.tools.address, "--tools-token-file", s.tools.tokenFile).Must(s.t)
}

// explainFailure logs the last journal entry and the open calls of some unfinished runs.
func (s *site) explainFailure() {
	if !s.t.Failed() {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(s.Ctx), lab.Limit)
	defer cancel()
	var runs string
	s.must(s.Probe.QueryRow(ctx, `SELECT coalesce(string_agg(format(E'\n%s: %s; calls: %s', r.task_id,
		  (SELECT format('%s %s', kind, payload) FROM leasehold.run_journal WHERE run_id = r.run_id ORDER BY revision DESC LIMIT 1),
		  (SELECT string_agg(concat_ws(' ', tool_name, step_id, status, hold), ', ') FROM leasehold.tool_operations
		   WHERE run_id = r.run_id AND status IN ('prepared', 'dispatching', 'unknown'))), ''), ' none')
		FROM (SELECT * FROM leasehold.agent_runs WHERE finished_at IS NULL LIMIT 20) r`).Scan(&runs))
	s.t.Logf("unfinished runs:%s", runs)
}

// newOrdersSite is newSite for orders.py. Its tool has class none.
func newOrdersSite(t *testing.T) *site {
	t.Helper()
	return newSite(t, "orders:app", "[order, approved, census, slow, fatal]", "[]")
}

// shortenLeases applies to roles that start later. A lease that a busy machine loses only costs an attempt.
func (s *site) shortenLeases() {
	s.Override(map[string]string{
		"worker.lease_ttl": shortLease.String(), "worker.heartbeat_interval": "1s", "worker.heartbeat_timeout": "900ms",
		"worker.trust_margin": "100ms", "worker.poll_interval": "250ms", "reconciler.interval": "500ms",
	})
}

const shortLease = 3 * time.Second

func (s *site) startRoles(roles ...string) {
	for _, role := range roles {
		s.Start("leasehold", s.As(role), lab.WithFile(s.File(s.config)))
	}
}

func (s *site) startAll() {
	s.t.Helper()
	s.startRoles("worker", "dispatcher", "reconciler")
	s.startServers(s.workflows, s.tools)
}

func (s *site) cli(args ...string) string {
	s.t.Helper()
	return s.Leasehold(s.AsOperator(), append([]string{"--config", s.File(s.config)}, args...)...).Must(s.t)
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// await polls less often than Until, because these tests wait for most of their time.
func (s *site) await(what string, met func() bool) {
	s.t.Helper()
	s.Within(2*lab.Limit, 200*time.Millisecond, what, met)
}

// submitMany creates n tasks without input, and returns their ids.
func (s *site) submitMany(workflow, prefix string, n int) (ids []string) {
	s.t.Helper()
	var tasks []store.NewTask
	for i := range n {
		ids = append(ids, fmt.Sprintf("%s-%d", prefix, i))
		tasks = append(tasks, store.NewTask{TaskID: protocol.TaskID(ids[i]), Workflow: workflow})
	}
	s.SubmitAll(tasks...)
	return ids
}

func (s *site) unfinished() int64 {
	return s.Number(`SELECT count(*) FROM leasehold.agent_runs WHERE finished_at IS NULL`)
}

// awaitParked waits until n calls need approval, and no run has a lease.
func (s *site) awaitParked(n int) {
	s.t.Helper()
	s.await("the runs wait for approval", func() bool {
		return s.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE hold = 'approval'`) == int64(n) &&
			s.Number(`SELECT count(owner) FROM leasehold.worker_leases`) == 0
	})
}

var tester = store.Actor{Name: "test", Reason: "a test"}

// approve approves the call of each task of the workflow "approved".
func (s *site) approve(tasks []string) {
	s.t.Helper()
	for _, task := range tasks {
		id := lab.OpID(s.ActiveRun(protocol.TaskID(task)), "send")
		digest := s.Text(`SELECT request_digest FROM leasehold.tool_operations WHERE operation_id = $1`, string(id))
		s.must(s.Operator.ApproveOperation(s.Ctx, store.Approval{OperationID: id, Digest: digest, ValidFor: time.Hour, Actor: tester}))
	}
}

// expectNoReview fails the test if an operator has to decide an outcome.
func (s *site) expectNoReview() {
	s.t.Helper()
	if list := s.Text(`SELECT string_agg(request_body || ': ' || attention, ', ')
		FROM (SELECT request_body::text, attention FROM leasehold.tool_operations) o`); list != "null" {
		s.t.Fatalf("calls need review: %s", list)
	}
}

// result waits until a run has succeeded without an operator's decision, and returns its result as JSON.
func (s *site) result(run protocol.RunID) string {
	s.t.Helper()
	s.await(fmt.Sprintf("run %s succeeds", run), func() bool {
		s.expectNoReview()
		row := s.Run(run)
		if row.Status == "failed" {
			s.t.Fatalf("run %s failed after %d attempts: %s", run, row.Attempts, row.Failure)
		}
		return row.Status == "succeeded"
	})
	return s.Text(`SELECT result::text FROM leasehold.agent_runs WHERE run_id = $1`, run.String())
}

// expectSuccess waits for tasks, each of which must have exactly these effects.
func (s *site) expectSuccess(tasks []string, effects ...string) {
	s.t.Helper()
	for _, task := range tasks {
		s.result(s.ActiveRun(protocol.TaskID(task)))
		if got := s.service.effects(task); !slices.Equal(got, effects) {
			s.t.Errorf("%s has the effects %q, want %q", task, got, effects)
		}
	}
}

// takeovers counts the leases that were lost by the tasks whose id is LIKE a pattern.
func (s *site) takeovers(pattern string) int64 {
	return s.Number(`SELECT count(j.previous_owner) FROM leasehold.lease_journal j JOIN leasehold.agent_runs r USING (run_id)
		WHERE r.task_id LIKE $1`, pattern)
}
