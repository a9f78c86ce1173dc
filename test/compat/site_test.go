//go:build compat

package compat_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/test/lab"
)

// site is an installation on which scenarios run, with the working tree's program "shop".
type site struct {
	*lab.World

	t  *testing.T
	db database
	// dir has all that a fixture stores, such as the keysets and the witness.
	dir     string
	config  string
	service *service
	model   *modeltest.Server
	// runs has the first run of each task that a step has created.
	runs map[string]string
	// processes has the running process of each role.
	processes map[string]*lab.Process
	// blocked has the revision at which a step has expected a task's run to be blocked.
	blocked map[string]int64
	// step is the running step, for the report of a failure.
	step string
}

var roles = []string{"worker", "dispatcher", "reconciler"}

// siteConfig makes runs park and wake sooner than by default.
const siteConfig = `
http: {listen: "127.0.0.1:0"}
contract: {witness_file: $SITE/witness}
data: {seal_keyset_file: $SITE/seal_keyset, digest_keyset_file: $SITE/digest_keyset, open_keyset_file: $SITE/open_keyset}
dispatcher: {poll_interval: 200ms}
reconciler: {interval: 500ms}
`

// openSite migrates a database, and writes the configuration of some scenarios. It starts no role.
func openSite(t *testing.T, db database, dir string, scenarios []scenario, past history) *site {
	t.Helper()
	current.Run(t, dir, db.as("superuser"), "shop", "migrate", "up").Must(t)
	db.createLogins("")
	s := &site{
		World: lab.NewWorld(t, db, current), t: t, db: db, dir: dir, service: newService(t, past.Effects), model: startModel(t, scenarios),
		runs: past.Runs, processes: map[string]*lab.Process{}, blocked: map[string]int64{},
	}
	t.Cleanup(func() {
		if s.step != "" {
			t.Logf("the last step was %s", s.step)
		}
	})
	s.configure(scenarios)
	return s
}

func (s *site) configure(scenarios []scenario) {
	s.t.Helper()
	settings := struct {
		Worker        map[string]any
		Tools, Models []map[string]any `yaml:",omitempty"`
	}{Worker: map[string]any{"park_after": "100ms", "poll_interval": "200ms"}}
	for _, c := range scenarios {
		settings.Tools, settings.Models = append(settings.Tools, c.Tools...), append(settings.Models, c.Models...)
		if c.Python != nil {
			app, tools := s.startPythonApp(c.Python)
			settings.Worker["app"], settings.Tools = app, append(settings.Tools, tools...)
		}
	}
	text, err := yaml.Marshal(settings)
	check(s.t, err)
	addresses := strings.NewReplacer("$SITE", s.dir, "$SERVICE", s.service.URL+"/effects", "$MODEL", s.model.BaseURL)
	s.config = s.File(addresses.Replace(siteConfig + string(text)))
}

// environ has the variables that the shop's code reads.
func (s *site) environ() []string {
	return []string{"SITE=" + s.dir, "SERVICE=" + s.service.URL + "/effects"}
}

// try runs an operator's command.
func (s *site) try(args ...string) lab.CommandResult {
	s.t.Helper()
	return current.Run(s.t, s.dir, slices.Concat(s.db.as("operator"), s.environ(), []string{"LEASEHOLD_CONFIG=" + s.config}), "shop", args...)
}

// cli runs an operator's command that must succeed.
func (s *site) cli(args ...string) string {
	s.t.Helper()
	return s.try(args...).Must(s.t)
}

// start starts roles. It does not wait for readiness, which needs an open gate.
func (s *site) start(names ...string) {
	s.t.Helper()
	for _, role := range names {
		s.processes[role] = s.StartCommand(role, append(s.db.as(role), s.environ()...), s.Program("shop"), "process", role, "--config", s.config)
	}
	for _, role := range names {
		s.processes[role].Address()
	}
}

// stop drains the running roles.
func (s *site) stop() {
	s.t.Helper()
	for _, role := range roles {
		if p, running := s.processes[role]; running {
			stop(s.t, p)
		}
	}
	clear(s.processes)
}

// skipUndoPausesSQL wakes the compensations that poll for a call or a child. Their pause grows with their age, to ten minutes.
const skipUndoPausesSQL = `UPDATE leasehold.run_queue SET available_at = now() + interval '1 s'
	WHERE workflow = 'compensation' AND available_at > now() + interval '10 s'`

// poll is Until with fewer queries, which leaves the CPU to the other tests. Its limit is longer, because a new
// reconciler watches the clock for up to two minutes before it resends a resumable call.
func (s *site) poll(what string, met func() bool) {
	s.t.Helper()
	s.Within(2*lab.Limit, 100*time.Millisecond, what, met)
}

// await waits until a query returns a row.
func (s *site) await(query string, args ...any) {
	s.t.Helper()
	s.poll("the step's condition holds", func() bool { return s.Number("SELECT count(*) FROM ("+query+") q", args...) > 0 })
}

// awaitIdle waits until all runs have ended.
func (s *site) awaitIdle() {
	s.t.Helper()
	s.poll("all runs end", func() bool {
		s.Exec(skipUndoPausesSQL)
		return s.Number(unfinishedSQL) == 0
	})
}

// exportFolder is where the archive is exported to, and runsFile is the output of `run export`. Both are in the site's folder.
const exportFolder, runsFile = "export", "runs.jsonl"

// archive waits until all tasks have ended, and then archives and exports them. It backdates them past the retention first.
func (s *site) archive() {
	s.t.Helper()
	s.awaitIdle()
	s.Exec(`BEGIN; SET LOCAL session_replication_role = replica;
		UPDATE leasehold.agent_runs SET created_at = created_at - interval '9 days', finished_at = finished_at - interval '9 days';
		UPDATE leasehold.tool_operations SET created_at = created_at - interval '9 days', last_send_until = last_send_until - interval '9 days';
		COMMIT`)
	s.cli("archive", "run", "--after", "24h")
	if left := s.Text(`SELECT string_agg(task_id, ', ') FROM leasehold.agent_runs`); left != "null" {
		s.t.Fatalf("not archived: %s", left)
	}
	check(s.t, os.MkdirAll(filepath.Join(s.dir, exportFolder), 0o755))
	s.cli("archive", "export", "--to", exportFolder, "--settled", "0s")
	s.checkArchive()
}

func (s *site) checkArchive() {
	s.t.Helper()
	s.cli("archive", "check")
	s.cli("archive", "verify", exportFolder)
}
