//go:build compat

package compat_test

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/localpg"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/migrations"
	"github.com/leasehold/leasehold/pkg/client"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/test/lab"
)

// site is an installation made by the released binaries.
type site struct {
	old, new version
	tool     *lab.Tool
}

// version runs the binaries of one version against a site.
type version struct {
	*lab.World
	t      *testing.T
	name   string
	config string
}

type database struct{ *localpg.Cluster }

func (d database) DSN(role string) string {
	if role == "superuser" {
		role = localpg.Superuser
	}
	return d.Cluster.DSN("postgres", role)
}

const token = "lsh_COMPATCOMPATCOMPATCOMPATCOMPATCOMPATCOMPATCOMPATCOMP"

// siteConfig leaves all timing of the processes at its defaults. The remote does not deduplicate.
const siteConfig = `
http: {listen: "127.0.0.1:0"}
console: {listen: "127.0.0.1:0", tokens: "test admin %[3]x"}
contract: {witness_file: %[2]s/witness}
data: {seal_keyset_file: %[2]s/seal_keyset, digest_keyset_file: %[2]s/digest_keyset, open_keyset_file: %[2]s/open_keyset}
tools:
  - {name: pay, kind: http, config: {url: "%[1]s", query: {url: "%[1]s"}, capabilities: {class: operation_query, max_request: 1m}}}
  - {name: quick, kind: http, config: {url: "%[1]s", capabilities: {class: none}}}
  - {name: vault, kind: http, data: {request: {/card: encrypt}}, config: {url: "%[1]s", capabilities: {class: none}}}
`

func newSite(t *testing.T) site {
	t.Helper()
	cluster, err := pgtest.StartServer(t.Context(), nil)
	check(t, err)
	t.Cleanup(func() { cluster.Stop(context.Background()) })
	db, dir := database{cluster}, t.TempDir()
	released.Run(t, dir, []string{"LEASEHOLD_DATABASE_DSN=" + db.DSN("superuser")}, "leasehold", "migrate", "up").Must(t)
	released.Run(t, dir, nil, "leasehold", "keys", "new", "--dir", dir).Must(t)
	check(t, migrations.CreateLogins(t.Context(), db.DSN("superuser"), "", cluster.Password()))
	tool := lab.NewTool(t)
	open := func(name string, programs *lab.Programs) version {
		w := lab.NewWorld(t, db, programs)
		for _, program := range []string{"leasehold", "userworker", "dispatcher"} {
			w.Program(program) // build before any clock runs
		}
		return version{w, t, name, w.File(fmt.Sprintf(siteConfig, tool.URL+"/effects", dir, sha256.Sum256([]byte(token))))}
	}
	return site{open("released", released), open("current", current), tool}
}

// cli runs an operator's command that must succeed.
func (v version) cli(args ...string) string {
	v.t.Helper()
	return v.Leasehold(append(v.AsOperator(), "LEASEHOLD_CONFIG="+v.config), args...).Must(v.t)
}

func (v version) migrate() {
	v.t.Helper()
	v.Leasehold([]string{"LEASEHOLD_DATABASE_DSN=" + v.DB.DSN("superuser")}, "migrate", "up").Must(v.t)
}

func (v version) create(task protocol.TaskID, workflow, input string) protocol.RunID {
	v.t.Helper()
	v.cli("task", "create", "-f", v.File(fmt.Sprintf("{task_id: %s, workflow: %s, input: %s}", task, workflow, input)))
	return v.ActiveRun(task)
}

// start starts the named programs, or one of each role.
func (v version) start(programs ...string) (processes []*lab.Process) {
	v.t.Helper()
	if programs == nil {
		programs = []string{"reconciler", "dispatcher", "userworker"}
	}
	for _, program := range programs {
		processes = append(processes, v.Start(program, lab.WithFile(v.config), lab.Named(v.name+" "+program)).Ready())
	}
	return processes
}

// stop drains processes one by one.
func stop(t *testing.T, processes ...*lab.Process) {
	t.Helper()
	for _, p := range processes {
		p.Terminate()
		if code := p.Wait(); code != 0 {
			t.Errorf("%s exited with %d", p.Name, code)
		}
	}
}

// effects counts requests by the task that they name, so that a duplicate under another
// operation id shows too.
func (s site) effects(t *testing.T) map[string]int {
	t.Helper()
	effects := map[string]int{}
	for _, arrival := range s.tool.All() {
		var request struct{ Task string }
		check(t, json.Unmarshal(arrival.Body, &request))
		effects[request.Task]++
	}
	return effects
}

func (s site) checkOneEffectPerTask(t *testing.T) {
	t.Helper()
	tasks := int(s.new.Number(`SELECT count(*) FROM leasehold.agent_tasks`))
	if served, effects := len(s.effects(t)), len(s.tool.All()); served != tasks || effects != tasks {
		t.Errorf("%d effects for %d of %d tasks", effects, served, tasks)
	}
}

// console is a running console with a client for its API.
type console struct {
	*client.Client
	t    *testing.T
	url  string
	http *http.Client
}

// awaitLog waits until the process has logged a match, and returns it.
func (v version) awaitLog(p *lab.Process, pattern string) (match string) {
	v.t.Helper()
	v.Until(p.Name+" logs "+pattern, func() bool {
		if p.Gone() {
			v.t.Fatalf("%s has ended", p.Name)
		}
		match = regexp.MustCompile(pattern).FindString(strings.Join(p.Log(), "\n"))
		return match != ""
	})
	return match
}

func (v version) startConsole() console {
	v.t.Helper()
	p := v.StartOther("leasehold", "console", "--config", v.config, "--set", "database.dsn="+v.DB.DSN("operator"))
	transport := &http.Transport{}
	v.t.Cleanup(transport.CloseIdleConnections)
	c := console{t: v.t, url: v.awaitLog(p, `http://127\.0\.0\.1:\d+`), http: &http.Client{Transport: strictTransport{v.t, transport}, Timeout: lab.Limit}}
	var err error
	c.Client, err = client.New(c.url, client.WithToken(token), client.WithHTTPClient(c.http))
	check(v.t, err)
	return c
}

// strictTransport fails the test on any failed request. The client's retries would hide it.
type strictTransport struct {
	t    *testing.T
	next http.RoundTripper
}

func (s strictTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := s.next.RoundTrip(req)
	if err != nil {
		s.t.Errorf("%s %s: %v", req.Method, req.URL.Path, err)
	} else if resp.StatusCode >= 300 {
		s.t.Errorf("%s %s: %s", req.Method, req.URL.Path, resp.Status)
	}
	return resp, err
}

func (c console) openAPI() string {
	c.t.Helper()
	req, err := http.NewRequestWithContext(c.t.Context(), http.MethodGet, c.url+"/api/v1/openapi.json", nil)
	check(c.t, err)
	req.Header.Set("Authorization", "Bearer "+token)
	resp, err := c.http.Do(req)
	check(c.t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	check(c.t, err)
	return string(body)
}
