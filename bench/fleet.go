package main

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/wiretest"
	"github.com/leasehold/leasehold/pkg/store"
)

// fleetSettings name only addresses, tokens, tools and a model. All else has its default. The edition gives the
// baseline's programs the same defaults as ours.
const fleetSettings = `
edition: 2
http: {listen: "127.0.0.1:0"}
console: {listen: "%[2]s", tokens: "%[3]s"}
models: [{name: main, model: scripted, stream: true, base_url: "%[1]s/model"}]
tools:
  - {name: plain, kind: http, description: A tool., input_schema: {type: object}, config: {url: "%[1]s/tool"}}
  - {name: resource, kind: http, config: {url: "%[1]s/tool", capabilities: {resource_key: /key}}}
  - name: once
    kind: http
    description: A tool.
    input_schema: {type: object}
    expose: true
    config: {url: "%[1]s/tool", capabilities: {intent_key: /key, once_within: 1h}}
  - name: keyed
    kind: http
    config: {url: "%[1]s/tool", capabilities: {class: idempotency_key, retention: 24h, max_request: 1m}}
`

// moreSettings returns text that continues fleetSettings. It may use the CLI and the fleet's folder.
type moreSettings func(context.Context, *fleet) (string, error)

// shortVariable tells a program that the run is a smoke test.
const shortVariable = "BENCH_SHORT=1"

// fleetTokens is the number of API tokens. One cannot open all streams.
const fleetTokens = 4

// fleet is at first one worker, a dispatcher, a reconciler and a console of one release, with their own database.
type fleet struct {
	*database

	opts     options
	release  string
	bin, dir string
	// appAddress is set if the worker has a Python app.
	appAddress string
	remote     *remote
	console    string
	http       *http.Client
	operator   *store.Store
	processes  map[string]*exec.Cmd
}

func token(n int) string { return fmt.Sprintf("lsh_%052d", n%fleetTokens) }

func (f *fleet) open(ctx context.Context, s *server, more moreSettings) (err error) {
	f.remote, f.processes = startRemote(), map[string]*exec.Cmd{}
	f.http = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 5000}}
	if f.database, err = s.empty(ctx); err != nil {
		return err
	}
	if err := f.configure(ctx, more); err != nil {
		return err
	}
	if err := f.cli(ctx, "", "migrate", "up"); err != nil {
		return err
	}
	f.operator, err = f.store(ctx, "operator", 2)
	if err := firstOf(err, f.start(ctx, "worker"), f.start(ctx, "dispatcher"), f.start(ctx, "reconciler"), f.start(ctx, "console")); err != nil {
		return err
	}
	err = until(ctx, time.Minute, "the console", func() (bool, error) {
		_, err := f.request(ctx, f.console+"/api/v1/me", "")
		return err == nil, nil
	})
	if err != nil {
		return fmt.Errorf("%w: %s", err, f.logTail())
	}
	// Statements are planned on their first use.
	_, err = medianTime(10, func() error { return f.finish(ctx, "plan", planOf("once", newRequest(0), 1, false)) })
	return err
}

func (f *fleet) configure(ctx context.Context, more moreSettings) (err error) {
	if f.dir, err = os.MkdirTemp("", "leasehold-bench-"); err != nil {
		return err
	}
	address, err := wiretest.Reserve(ctx)
	if err != nil {
		return err
	}
	f.console = "http://" + address
	limits := "tenants=default tools=*"
	if f.release == previousRelease { // its tokens may name every tool, and it refuses the star
		limits = "tenants=default"
	}
	var tokens []byte
	for n := range fleetTokens {
		tokens = fmt.Appendf(tokens, `client%d submitter %x %s\n`, n, sha256.Sum256([]byte(token(n))), limits)
	}
	path := filepath.Join(f.dir, "fleet.yaml")
	settings := fmt.Appendf(nil, fleetSettings, f.remote.URL, address, tokens)
	if err := os.WriteFile(path, settings, 0o600); err != nil || more == nil {
		return err
	}
	added, err := more(ctx, f)
	return firstOf(err, os.WriteFile(path, append(settings, added...), 0o600))
}

func (f *fleet) command(ctx context.Context, program, role string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, filepath.Join(f.bin, program), append(args, "--config", "fleet.yaml")...)
	// The memory limit is that of the worker's manifest.
	cmd.Dir, cmd.Env = f.dir, []string{"LEASEHOLD_DATABASE_DSN=" + f.dsn(role), "GOMEMLIMIT=512MiB"}
	if f.opts.short {
		cmd.Env = append(cmd.Env, shortVariable)
	}
	cmd.SysProcAttr = exitWithParent()
	return cmd
}

func (f *fleet) cli(ctx context.Context, role string, args ...string) error {
	if out, err := f.command(ctx, "leasehold", role, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("leasehold %v: %w: %s", args, err, tail(out))
	}
	return nil
}

func (f *fleet) start(ctx context.Context, name string) error {
	cmd := f.command(ctx, name, name)
	if name == "console" {
		cmd = f.command(ctx, "leasehold", "operator", "console")
	}
	return f.startProcess(name, cmd)
}

func (f *fleet) startProcess(name string, cmd *exec.Cmd) error {
	log, err := os.OpenFile(filepath.Join(f.dir, "log"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		return err
	}
	f.processes[name] = cmd
	return nil
}

func (f *fleet) logTail() []byte {
	log, _ := os.ReadFile(filepath.Join(f.dir, "log")) // it only adds to another error
	return tail(log)
}

func (f *fleet) kill(name string) {
	_ = f.processes[name].Process.Kill() // it may have ended with its context
	_ = f.processes[name].Wait()
	delete(f.processes, name)
}

func (f *fleet) close() {
	for name := range f.processes {
		f.kill(name)
	}
	f.http.CloseIdleConnections()
	f.remote.Close()
	if f.database != nil {
		f.database.close()
	}
	_ = os.RemoveAll(f.dir) // a temporary folder
}

// awaitRows waits until a table, with an optional condition, has at least n rows.
func (f *fleet) awaitRows(ctx context.Context, n int, from string) error {
	return until(ctx, experimentLimit, fmt.Sprint(n, " rows of ", from), func() (bool, error) {
		got, err := query[int](ctx, f.database, "SELECT count(*) FROM leasehold."+from)
		return got >= n, firstOf(err, wait(ctx, 100*time.Millisecond))
	})
}
