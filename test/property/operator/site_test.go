//go:build suite

package operator_test

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/cli"
	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

var programs = &lab.Programs{Extra: []string{"./test/property/operator/internal/node"}, Fast: true}

// Runs park at once, so that a lease means work in progress. They are not cached, so that
// skipPollsSQL works.
const settings = `
worker: {poll_interval: 200ms, park_after: 10ms, cache_mib: 0, retry_base: 50ms, retry_cap: 200ms}
dispatcher: {claim_ttl: %[1]s, send_margin: 200ms, poll_interval: 200ms, drain_timeout: %[2]s}
reconciler: {interval: 300ms, claim_ttl: %[1]s, backoff_base: 1s, backoff_cap: 2s, drain_timeout: %[2]s, stats_interval: 10m}
http: {listen: "127.0.0.1:0"}
database: {max_conns: 3, roles: {operator: {dsn: %q}}}
contract: {witness_file: %q}
console: {listen: "127.0.0.1:0", mcp_wait: 300ms, mcp_rate: 10000, tokens: "ann admin %s\nclient submitter %s tools=*"}
models: [{name: main, model: scripted, base_url: %q}]
tools:
`

// site is an installation: a database, a console, and one process of each role.
type site struct {
	*lab.World
	// These are the scenario's.
	fixed          bool
	requestTimeout time.Duration

	dir, config, newConfig, consoleURL string
	console                            *lab.Process
	// strayConfig is set if the site has the tools of changedTools.
	strayConfig string
	// processes names the roles' processes, and rolled those that have newConfig.
	processes []string
	rolled    map[string]bool
	// tokenFile holds operatorToken, and clientTokenFile holds clientToken.
	operatorToken, tokenFile     string
	clientToken, clientTokenFile string
	client                       *http.Client
	roles                        map[string]*lab.Process
	// accepted counts the commands that succeeded, by name.
	accepted map[string]int
}

func newSite(t *testing.T, serviceURL, modelURL string, of scenario) *site {
	s := &site{World: labtest.New(t, programs), dir: t.TempDir(), accepted: map[string]int{}, fixed: of.fixed, requestTimeout: of.requestTimeout()}
	s.client = &http.Client{Transport: &http.Transport{}, Timeout: lab.Limit}
	var operatorDigest, clientDigest string
	s.operatorToken, operatorDigest = access.NewToken()
	s.clientToken, clientDigest = access.NewToken()
	clientDigest += " cancel=own"
	claimTTL := s.requestTimeout + 500*time.Millisecond
	config := fmt.Sprintf(settings, claimTTL, s.requestTimeout, s.DB.DSN("operator"), filepath.Join(s.dir, "witness.json"), operatorDigest, clientDigest, modelURL)
	newConfig := config
	for name, tool := range tools {
		config += tool.entry(name, serviceURL, s)
		newConfig += cmp.Or(newTools[name], tool).entry(name, serviceURL, s)
	}
	s.processes, s.rolled, s.roles = fleet[:3], map[string]bool{}, map[string]*lab.Process{}
	if of.hasChanges() {
		config = s.addChangedTools(config, serviceURL)
	} else if of.hasRollout() {
		const retention = "retention: {interval: 1s, rules: [%safter=1h purge_after=1h]}\n"
		s.processes = fleet
		config += fmt.Sprintf(retention, "")
		s.newConfig = s.File(newConfig + fmt.Sprintf(retention, "tenant="+keptJob+" after=never, "))
	}
	s.config, s.tokenFile, s.clientTokenFile = s.File(config), s.File(s.operatorToken), s.File(s.clientToken)
	s.console, s.consoleURL = s.startConsole(s.config)
	s.startRoles()
	return s
}

func (s *site) startConsole(config string) (*lab.Process, string) {
	p := s.StartOther("node", "console", "--config", config)
	address := p.AwaitLog(`http://127\.0\.0\.1:[0-9]+`)
	s.Until("the console is ready", func() bool {
		resp, err := s.client.Get(address + "/readyz")
		return err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusOK
	})
	return p, address
}

func (s *site) startRoles() {
	for _, name := range s.processes {
		s.startRole(name)
	}
	for _, p := range s.roles {
		p.AwaitLog("role started")
	}
}

func (s *site) killRoles() {
	for _, p := range s.roles {
		p.Kill()
	}
	s.Until("the sessions of the killed processes have ended", func() bool {
		return s.Number(`SELECT count(*) FROM pg_stat_activity
			WHERE datname = current_database() AND usename ~ '(worker|dispatcher|reconciler)$'`) == 0
	})
}

// command runs the CLI. Where --server allows it, that happens in this process and through the
// console, which saves starting a process and a database session.
func (s *site) command(name string, args ...string) (result lab.CommandResult) {
	args = slices.Concat(strings.Fields(name), args, []string{"--reason", "generated", "-o", "json"})
	if args[0] == "failover" || args[0] == "archive" || name == "tool list" || name == "tool dismiss" {
		result = programs.Run(s.T, s.dir, nil, "node", append(args, "--config", s.configOf("console"), "--actor", "ann")...)
	} else {
		tokenFile := s.tokenFile
		if name == "task create" || name == "task cancel" {
			tokenFile = s.clientTokenFile
		}
		var out, errs strings.Builder
		streams := cli.Streams{In: strings.NewReader(""), Out: &out, Err: &errs}
		result.Code = cli.Main(s.Ctx, append(args, "--server", s.consoleURL, "--token-file", tokenFile), streams, runner.Program{})
		result.Out, result.Errors = out.String(), errs.String()
	}
	const notFound, conflict = 3, 4
	switch result.Code {
	case 0:
		s.accepted[name]++
	case notFound, conflict:
	default:
		if !strings.Contains(result.Errors, asksForTime) {
			s.T.Fatalf("%q: exit code %d\n%s", args, result.Code, result.Errors)
		}
	}
	return result
}

func (s *site) must(name string, args ...string) string {
	s.T.Helper()
	return s.command(name, args...).Must(s.T)
}

// request returns the body of the console's response.
func (s *site) request(method, route, token, body string) string {
	status, text := s.try(method, route, token, body)
	if status != http.StatusOK {
		s.T.Fatalf("%s %s: %d: %s", method, route, status, text)
	}
	return text
}

func (s *site) try(method, route, token, body string) (int, string) {
	req, err := http.NewRequestWithContext(s.Ctx, method, s.consoleURL+route, strings.NewReader(body))
	s.check(err)
	req.Header.Set("Authorization", "Bearer "+token)
	req.Header.Set("Content-Type", "application/json")
	if route == "/decide" {
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	req.Header.Set("Accept", "application/json, text/event-stream")
	resp, err := s.client.Do(req)
	s.check(err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	s.check(err)
	return resp.StatusCode, string(text)
}

func (s *site) get(route string) string {
	return s.request(http.MethodGet, "/api/v1"+route, s.operatorToken, "")
}

func (s *site) check(err error) {
	s.T.Helper()
	if err != nil {
		s.T.Fatal(err)
	}
}

// activitySQL returns whether a process has work to do, and a number that changes with any progress.
const activitySQL = `
SELECT EXISTS (SELECT FROM leasehold.worker_leases WHERE owner IS NOT NULL)
    OR EXISTS (SELECT FROM leasehold.child_updates)
    OR EXISTS (
      SELECT FROM leasehold.run_queue q LEFT JOIN leasehold.run_waits w USING (run_id)
      -- A run that is queued while it waits for a call is about to time out.
      WHERE (q.available_at <= now() OR (q.workflow = 'script' AND w.operations[1] NOT LIKE 'compensated/%'))
        AND NOT EXISTS (SELECT FROM leasehold.queue_pauses))
    OR EXISTS (
      SELECT FROM leasehold.tool_operations o
      WHERE o.status = 'dispatching' OR (
        o.status = 'prepared' AND (o.hold IS NULL OR o.hold = 'lookup') AND (SELECT state = 'open' FROM leasehold.database_gate)
        AND NOT EXISTS (SELECT FROM leasehold.tool_state s WHERE s.tool_name = o.tool_name AND s.paused_until > now()))),
  (SELECT count(*) + count(*) FILTER (WHERE status IN ('succeeded','failed_final','cancelled')) FROM leasehold.tool_operations)
    + (SELECT count(*) + count(*) FILTER (WHERE status NOT IN ('pending','running')) FROM leasehold.agent_runs)`

// skipPollsSQL ends the pauses of runs that poll, which last up to ten seconds.
const skipPollsSQL = `
UPDATE leasehold.run_queue SET available_at = now(), ready = true WHERE run_id IN (
  SELECT run_id FROM leasehold.run_queue WHERE NOT ready AND workflow IN ('compensation', 'script') FOR UPDATE SKIP LOCKED)`

// rest waits until nothing moves without the operator. It reads tables only to pace the trial. In a
// generated scenario, work that never comes to rest is left to the judge. The next round of a fixed
// one needs the work done, so there it fails the test.
func (s *site) rest() {
	const quiet, limit = 100 * time.Millisecond, 10 * time.Second
	began := time.Now()
	changed, last, skipped := began, int64(-1), int64(-1)
	s.Within(lab.Limit, 50*time.Millisecond, "the system is at rest", func() bool {
		var (
			busy     bool
			progress int64
		)
		s.check(s.Probe.QueryRow(s.Ctx, activitySQL).Scan(&busy, &progress))
		if progress != last {
			changed, last = time.Now(), progress
		}
		if !busy && skipped != progress {
			s.Exec(skipPollsSQL)
			busy, skipped = true, progress
		}
		return !busy && time.Since(changed) > quiet || !s.fixed && time.Since(began) > limit
	})
}
