//go:build suite && deploys

package python_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
	"github.com/leasehold/leasehold/test/python/internal/deploy"
)

// release has one version of each workflow, as a Python module and as a file for goworker.
type release struct {
	workflows []deploy.Workflow
	app, file string
	// printed caches the output of `tool entries`.
	printed string
}

// stage says which release each process has. The Go workflows go with the entries, which are all that a Go program knows of a tool.
type stage struct {
	app, entries, tools *release
	// keepsWorkers leaves the earlier workers running, with their app and entries.
	keepsWorkers bool
}

func whole(r *release) stage { return stage{app: r, entries: r, tools: r} }

func (s stage) codeOf(o *order) deploy.Workflow {
	if o.language == "go" {
		return s.entries.workflows[o.Old.Number]
	}
	return s.app.workflows[o.Old.Number]
}

// worker is a worker and the app beside it.
type worker struct {
	*lab.Process

	stage stage
	app   *appServer
}

// fleet is a site whose processes are replaced with those of other releases. All have default settings.
type fleet struct {
	*site

	modules  string
	releases int
	models   string

	stage   stage
	workers []worker
	senders []*lab.Process
	// since is when the stage began, by the database's clock.
	since time.Time
}

func newFleet(t *testing.T) *fleet {
	t.Helper()
	f := &fleet{modules: t.TempDir()}
	f.site = newEmptySite(t, labtest.New(t, &programs), venv(t), f.modules)
	model := modeltest.Start(func(modeltest.Request) modeltest.Reply { return modeltest.Reply{Text: "It is."} })
	t.Cleanup(model.Close)
	f.models = fmt.Sprintf("models: [{name: main, api: chat, model: scripted, base_url: %q}]\n", model.BaseURL)
	return f
}

func (f *fleet) newRelease(workflows []deploy.Workflow) *release {
	f.releases++
	module := fmt.Sprint("release", f.releases)
	f.must(os.WriteFile(filepath.Join(f.modules, module+".py"), []byte(deploy.App(workflows)), 0o644))
	text, err := json.Marshal(workflows)
	f.must(err)
	return &release{workflows: workflows, app: module + ":app", file: f.File(string(text))}
}

// A busy machine can outlast a timeout, and the key then spares a decision. A repeated call has another key, so it has another effect.
const toolRules = `
  - {name: %s, config: {timeout: 40s, capabilities: {class: idempotency_key, retention: 24h}}}`

// configFile returns a file with the entries of a release, and a worker that uses an app's process.
func (f *fleet) configFile(entries *release, app *appServer) string {
	if entries.printed == "" {
		rules := ""
		for _, w := range entries.workflows {
			for _, tool := range append([]string{w.Undo()}, w.Tools...) {
				rules += fmt.Sprintf(toolRules, tool)
			}
		}
		entries.printed = f.printEntries(entries.app, rules)
	}
	var names []string
	for _, w := range entries.workflows {
		names = append(names, fmt.Sprint("python", w.Number))
	}
	return f.File(entries.printed + f.models + app.settings("["+strings.Join(names, ", ")+"]"))
}

// stop ends each process before those that it calls, as an orderly deploy does.
func (f *fleet) stop(keepWorkers bool) {
	callers := f.senders
	var servers []*lab.Process
	if f.tools.Process != nil {
		servers = append(servers, f.tools.Process)
	}
	if !keepWorkers {
		for _, w := range f.workers {
			callers = append(callers, w.Process)
			servers = append(servers, w.app.Process)
		}
	}
	for _, group := range [][]*lab.Process{callers, servers} {
		for _, p := range group {
			p.Terminate()
		}
		for _, p := range group {
			if code := p.Wait(); code != 0 {
				f.t.Errorf("%s exited with code %d", p.Name, code)
			}
		}
	}
}

// A run that meets a bug in each attempt, or a call that is refused in each, could wait minutes for its next one.
const skipBackoffSQL = `
UPDATE leasehold.run_queue q SET available_at = now(), ready = true WHERE NOT ready AND (SELECT kind FROM leasehold.last_entry(q.run_id)) = 'retry';
UPDATE leasehold.tool_operations SET next_attempt_at = now() WHERE status = 'unknown' AND next_attempt_at > now()`

func (f *fleet) start(next stage) {
	if !next.keepsWorkers {
		f.workers = nil
	}
	f.stage = next
	f.since = f.now()
	f.Exec(skipBackoffSQL)
	app := f.newServer("workflows")
	app.app = next.app.app
	f.tools.app = next.tools.app
	f.startServers(app, f.tools)
	file := lab.WithFile(f.configFile(next.entries, app))
	f.senders = []*lab.Process{f.Start("leasehold", f.As("dispatcher"), file), f.Start("leasehold", f.As("reconciler"), file)}
	p := f.Start("goworker", f.As("worker"), file, lab.Env("SERVICE="+f.service.address), lab.Env("RELEASE="+next.entries.file))
	f.workers = append(f.workers, worker{p.MayRecover(), next, app})
	for _, p := range append([]*lab.Process{p}, f.senders...) {
		p.AwaitLog("role started")
	}
}

func (f *fleet) now() (now time.Time) {
	f.must(f.Probe.QueryRow(f.Ctx, `SELECT clock_timestamp()`).Scan(&now))
	return now
}

// command runs the CLI as an operator.
func (f *fleet) command(args ...string) lab.CommandResult {
	return f.Leasehold(f.AsOperator(), append(args, "-o", "json")...)
}
