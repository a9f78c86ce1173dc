//go:build compat

package compat_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/db/localpg"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/internal/testutil/wiretest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/test/lab"
)

func TestServeUpgradesAReleaseAndFinishesItsRuns(t *testing.T) {
	t.Parallel()
	s := newSite(t, latest, "")
	run := s.old.create("sealed", "plan", `{steps: [{id: store, tool: vault, request: {task: sealed, card: "4242"}}]}`)
	worker := s.old.start(latest.worker())
	s.old.Until("the call is registered", func() bool { return s.old.Number(`SELECT count(*) FROM leasehold.tool_operations`) == 1 })
	stop(t, worker...)

	environ := []string{"LEASEHOLD_DATABASE_DSN=" + s.db.DSN("superuser"), "LEASEHOLD_SECRET=" + strings.Repeat("secret", 6)}
	serve := s.new.StartCommand("serve", environ, s.new.Program("leasehold"), "serve", "--config", s.new.config)
	s.new.UntilRun(run, protocol.RunSucceeded)
	s.checkOneEffectPerTask(t)
	stop(t, serve)
}

const servedRules = `edition: 2
reconciler: {interval: 500ms, backoff_base: 250ms, backoff_cap: 1s}
worker: {park_after: 100ms}
tools:
  - {name: sign, config: {capabilities: {approval: true}}}
  - {name: charge, config: {capabilities: {class: operation_query, intent_key: /intent, once_within: 1h}}}
`

// served runs one tree's `leasehold serve` with travel.py.
type served struct {
	version
	environ []string
}

func (s served) command(args ...string) string {
	s.t.Helper()
	return strings.TrimSpace(s.Leasehold(s.environ, append([]string{"serve"}, args...)...).Must(s.t))
}

func (s served) serve() console {
	s.t.Helper()
	address := wiretest.ReserveAddress(s.t)
	p := s.StartCommand(s.tree.name+" serve", s.environ, s.Program("leasehold"),
		"serve", "--listen", address, "--admin-listen", wiretest.ReserveAddress(s.t), "--workflow-env", "READS")
	p.AwaitLog("serving;")
	return console{t: s.t, process: p, url: "http://" + address}
}

func (c console) post(bearer, path, body string) {
	c.t.Helper()
	if status, response := c.request(bearer, "POST /api/v1/"+path, body); status >= 300 {
		c.t.Fatalf("POST %s: %d %s", path, status, response)
	}
}

func TestServeTakesOverFromTheReleasedServe(t *testing.T) {
	t.Parallel()
	forEachReleaseSinceProtocol(t, 6, testServeTakesOverFromTheReleasedServe)
}

func testServeTakesOverFromTheReleasedServe(t *testing.T, release *tree) {
	db, tool := pgtest.NewOwned(t), lab.NewTool(t)
	probe, err := pgxpool.New(t.Context(), db.DSN("shop", localpg.Superuser))
	check(t, err)
	t.Cleanup(probe.Close)
	open := func(r *tree) served {
		// A world needs a migrated database, and serve must find an empty one. Only the queries go to that.
		w := newWorld(t, pgtest.New(t), &r.Programs)
		w.Probe = probe
		return served{version{World: w, t: t, tree: r}, append(pythonEnviron(t, r),
			"LEASEHOLD_DATABASE_DSN="+db.OwnerDSN(), "LEASEHOLD_SECRET="+strings.Repeat("secret", 6), "LEASEHOLD_APP="+travelApp,
			"LEASEHOLD_CONFIG="+w.File(servedRules), "SERVICE="+tool.URL+"/effects", "READS="+w.File(""))}
	}
	old, now := open(release), open(current)
	tool.Change(func(f *lab.Tool) {
		f.Reply = replyWithIntent
		f.Lookup = func(w http.ResponseWriter, _ protocol.OperationID) bool {
			w.WriteHeader(http.StatusInternalServerError) // so the charge stays unknown
			return true
		}
	})

	api, bearer := old.serve(), old.command("credentials", "token")
	for _, task := range []string{"derived", "errors"} {
		api.post(bearer, "tasks", fmt.Sprintf(`{"task_id": %[1]q, "workflow": "py_%[1]s"}`, task))
	}
	held := old.awaitApproval("derived")
	old.poll("the charge is unknown", func() bool {
		return old.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE status = 'unknown'`) == 1
	})
	const loginsSQL = `SELECT string_agg(rolname, ' ' ORDER BY rolname) FROM pg_roles WHERE rolcanlogin`
	logins := old.Text(loginsSQL)
	stop(t, api.process)

	tool.Change(func(f *lab.Tool) { f.Lookup = nil })
	api = now.serve()
	if got := now.Text(loginsSQL); got != logins {
		t.Errorf("the logins are %s, and were %s", got, logins)
	}
	api.post(bearer, "tasks/errors/signals", `{"name": "proceed", "data": "go"}`)
	// A replica that is not yet upgraded needs its logins too.
	old.command("exec", "operation", "approve", held, "--reason", "test",
		"--digest", now.Text(`SELECT request_digest FROM leasehold.tool_operations WHERE operation_id = $1`, held))
	now.checkOutcome("derived", succeededWith("True", "derived/contract"))
	now.checkOutcome("errors", pythonErrorsOutcome())
	site{tool: tool}.checkEffects(t, map[string]int{
		"derived/ticket": 1, "derived/equal": 3, "derived/contract": 1, "errors/before": 1, "errors/after": 1,
	})
	now.command("exec", "doctor", "--ledger")
	stop(t, api.process)
}
