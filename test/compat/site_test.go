//go:build compat

package compat_test

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/db/localpg"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/migrations"
	"github.com/leasehold/leasehold/pkg/client"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/test/lab"
)

// site is an installation made by the binaries of a release.
type site struct {
	old, new version
	tool     *lab.Tool
	db       database
	// dir has the configuration, the keysets and the witness.
	dir string
}

// version runs the binaries of one tree against a site.
type version struct {
	*lab.World
	t      *testing.T
	tree   *tree
	config string
}

// database is one database of a cluster.
type database struct {
	*localpg.Cluster
	name string
}

func (d database) DSN(role string) string {
	if role == "superuser" {
		role = localpg.Superuser
	}
	return d.Cluster.DSN(d.name, role)
}

// exec runs statements as the superuser, each in its own transaction.
func (d database) exec(t *testing.T, statements string) {
	t.Helper()
	execAs(t, d.DSN("superuser"), statements)
}

// copyTo copies the database within its cluster. The original then refuses connections.
func (d database) copyTo(t *testing.T, name string) {
	t.Helper()
	database{d.Cluster, "postgres"}.exec(t, fmt.Sprintf(`ALTER DATABASE %[1]s ALLOW_CONNECTIONS false;
		SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE datname = '%[1]s';
		CREATE DATABASE %[2]s TEMPLATE %[1]s`, d.name, name))
}

func execAs(t *testing.T, dsn, statements string) {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), dsn)
	check(t, err)
	defer conn.Close(t.Context())
	for sql := range strings.SplitSeq(statements, ";") {
		_, err := conn.Exec(t.Context(), sql)
		check(t, err)
	}
}

// startCluster returns the maintenance database of a new cluster. Sites cannot share one, because
// an upgrade changes the cluster's roles.
func startCluster(t *testing.T) database {
	t.Helper()
	cluster, err := pgtest.StartServer(t.Context(), nil)
	check(t, err)
	t.Cleanup(func() { cluster.Stop(context.Background()) })
	return database{cluster, "postgres"}
}

// newWorld returns a world that leaves the edition to configuration files, because releases up to
// protocol 3 refuse the key.
func newWorld(t *testing.T, db lab.Database, programs *lab.Programs) *lab.World {
	t.Helper()
	w := lab.NewWorld(t, db, programs)
	w.Edition = 0
	return w
}

const token = "lsh_COMPATCOMPATCOMPATCOMPATCOMPATCOMPATCOMPATCOMPATCOMP"

// siteConfig leaves all timing of the processes at its defaults. The remote does not deduplicate,
// and rejects calls of the tool "missing".
const siteConfig = `
http: {listen: "127.0.0.1:0"}
console: {listen: "127.0.0.1:0", tokens: "test admin %[3]x"}
contract: {witness_file: %[2]s/witness}
data: {seal_keyset_file: %[2]s/seal_keyset, digest_keyset_file: %[2]s/digest_keyset, open_keyset_file: %[2]s/open_keyset}
tools:
  - {name: pay, kind: http, config: {url: "%[1]s", query: {url: "%[1]s"}, capabilities: {class: operation_query, max_request: 1m}}}
  - {name: quick, kind: http, config: {url: "%[1]s", capabilities: {class: none, max_request: 1h}}}
  - {name: refund, kind: http, config: {url: "%[1]s", capabilities: {class: none}}}
  - {name: missing, kind: http, config: {url: "%[1]s/missing", capabilities: {class: none}}}
  - {name: vault, kind: http, data: {request: {/card: encrypt}}, config: {url: "%[1]s", capabilities: {class: none}}}
`

// fastTiming is configuration that makes runs park and wake sooner.
const fastTiming = `
worker: {park_after: 100ms, poll_interval: 200ms}
dispatcher: {poll_interval: 200ms}
reconciler: {interval: 500ms}
`

// newSite installs a release. config continues siteConfig, so it may begin with more tools, whose URL is %[1]s.
func newSite(t *testing.T, release *tree, config string) site {
	t.Helper()
	db, dir := startCluster(t), t.TempDir()
	db.exec(t, "CREATE DATABASE leasehold")
	db.name = "leasehold"
	release.Run(t, dir, []string{"LEASEHOLD_DATABASE_DSN=" + db.DSN("superuser")}, "leasehold", "migrate", "up").Must(t)
	release.Run(t, dir, nil, "leasehold", "keys", "new", "--dir", dir).Must(t)
	check(t, migrations.CreateLogins(t.Context(), db.DSN("superuser"), "", db.Password()))
	tool, file := lab.NewTool(t), filepath.Join(dir, "leasehold.yaml")
	writeFile(t, file, fmt.Sprintf(siteConfig+config, tool.URL+"/effects", dir, sha256.Sum256([]byte(token))))
	open := func(r *tree) version {
		r.Folder(t, "leasehold", r.worker(), "dispatcher") // build before any clock runs
		return version{newWorld(t, db, &r.Programs), t, r, file}
	}
	return site{open(release), open(current), tool, db, dir}
}

// insertConfig adds text after a part of the configuration, for the processes that start later.
func (s site) insertConfig(t *testing.T, after, text string) {
	t.Helper()
	head, tail, found := strings.Cut(readFile(t, s.old.config), after)
	if !found {
		t.Fatalf("the configuration has no %q", after)
	}
	writeFile(t, s.old.config, head+after+text+tail)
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
		programs = []string{"reconciler", "dispatcher", v.tree.worker()}
	}
	for _, program := range programs {
		processes = append(processes, v.Start(program, lab.WithFile(v.config), lab.Named(v.tree.name+" "+program)).Ready())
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

// intentOf returns the business intent of a request, which is in its member "task".
func intentOf(a lab.Arrival) string {
	var request struct{ Task string }
	if json.Unmarshal(a.Body, &request) != nil {
		return string(a.Body)
	}
	return request.Task
}

// effects counts requests by intent, so that a duplicate under another operation id shows too.
func (s site) effects() map[string]int {
	effects := map[string]int{}
	for _, arrival := range s.tool.All() {
		effects[intentOf(arrival)]++
	}
	return effects
}

func (s site) checkEffects(t *testing.T, want map[string]int) {
	t.Helper()
	diff := cmp.Diff(want, s.effects())
	if diff != "" {
		t.Fatalf("effects by intent (-want +got):\n%s", diff)
	}
}

// checkOrder checks that the intents took effect in the given order.
func (s site) checkOrder(t *testing.T, intents ...string) {
	t.Helper()
	var got []string
	for _, arrival := range s.tool.All() {
		if intent := intentOf(arrival); slices.Contains(intents, intent) {
			got = append(got, intent)
		}
	}
	if !slices.Equal(got, intents) {
		t.Errorf("effects are %q, want %q", got, intents)
	}
}

func (s site) checkOneEffectPerTask(t *testing.T) {
	t.Helper()
	tasks := int(s.new.Number(`SELECT count(*) FROM leasehold.agent_tasks`))
	if served, effects := len(s.effects()), len(s.tool.All()); served != tasks || effects != tasks {
		t.Errorf("%d effects for %d of %d tasks", effects, served, tasks)
	}
}

// console is a running console with a client for its API.
type console struct {
	*client.Client
	t       *testing.T
	process *lab.Process
	url     string
	http    *http.Client
}

func (v version) startConsole() console {
	v.t.Helper()
	p := v.StartOther("leasehold", "console", "--config", v.config, "--set", "database.dsn="+v.DB.DSN("operator"))
	transport := &http.Transport{}
	v.t.Cleanup(transport.CloseIdleConnections)
	c := console{t: v.t, process: p, url: p.AwaitLog(`http://127\.0\.0\.1:\d+`), http: &http.Client{Transport: strictTransport{v.t, transport}, Timeout: lab.Limit}}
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

// request sends JSON to a route such as "POST /mcp". Unlike the client, it accepts any status.
func (c console) request(bearer, route, body string) (status int, response string) {
	c.t.Helper()
	method, path, _ := strings.Cut(route, " ")
	req, err := http.NewRequestWithContext(c.t.Context(), method, c.url+path, strings.NewReader(body))
	check(c.t, err)
	req.Header.Set("Authorization", "Bearer "+bearer)
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Accept", "application/json, text/event-stream")
	caller := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: lab.Limit}
	resp, err := caller.Do(req)
	check(c.t, err)
	defer resp.Body.Close()
	content, err := io.ReadAll(resp.Body)
	check(c.t, err)
	return resp.StatusCode, string(content)
}
