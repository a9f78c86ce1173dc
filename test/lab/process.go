package lab

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// clientVariable holds the name of a process. HTTP tools send it in the X-Client header, so that a
// Tool can record the caller.
const clientVariable = "LAB_CLIENT"

// Process is one started program.
type Process struct {
	w *World
	// Name identifies the process in failure messages and in requests to tools.
	Name string
	cmd  *exec.Cmd

	exited       chan struct{} // closed after cmd.Wait returns
	exitExpected bool          // the test expects the process to exit; guarded by mu
	recovers     bool          // its log may quote a panic; guarded by mu

	mu    sync.Mutex
	lines []string
}

type startOptions struct {
	role string
	name string
	dsn  string
	only []string
	args []string
	env  []string
	// ownTools is a YAML list of further tool entries.
	ownTools string
	// before holds the arguments that precede the flags.
	before []string
	// clock selects the build with an adjustable clock.
	clock bool
}

type Option func(*startOptions)

// Named sets [Process.Name]. The default is the name of the program.
func Named(name string) Option { return func(o *startOptions) { o.name = name } }

// Through sets the connection string of the process, usually to one from [Proxy.Through].
func Through(dsn string) Option { return func(o *startOptions) { o.dsn = dsn } }

// OnlyTools limits the configuration of the process to the named tools.
func OnlyTools(tools ...string) Option {
	return func(o *startOptions) { o.only = append([]string{}, tools...) }
}

// OwnTools adds a YAML list of tool entries to the configuration of this process alone.
func OwnTools(entries string) Option { return func(o *startOptions) { o.ownTools = entries } }

// As selects the role of a program that contains all three, such as leasehold.
func (w *World) As(role string) Option {
	return func(o *startOptions) {
		o.role, o.name, o.dsn = role, role, w.DB.DSN(role)
		o.before = []string{"process", role}
	}
}

// Set overrides a setting: Set("worker.lease_ttl", "5s").
func Set(key, value string) Option {
	return func(o *startOptions) { o.args = append(o.args, "--set", key+"="+value) }
}

// LongLeases sets leases and claims to a minute, so that a stalled machine does not expire them.
func LongLeases() Option {
	return func(o *startOptions) {
		for _, setting := range []string{
			"worker.lease_ttl=60s", "worker.heartbeat_interval=5s", "worker.heartbeat_timeout=4s",
			"dispatcher.claim_ttl=60s", "dispatcher.drain_timeout=20s",
			"reconciler.claim_ttl=60s", "reconciler.drain_timeout=20s",
		} {
			o.args = append(o.args, "--set", setting)
		}
	}
}

// WithFile replaces the world's configuration file. An empty name selects no file.
func WithFile(name string) Option {
	return func(o *startOptions) { o.args = append(o.args, "--config="+name) }
}

// WithCallbacks makes a reconciler listen for callbacks. See [Process.Callbacks].
func (w *World) WithCallbacks() Option {
	return func(o *startOptions) {
		o.args = append(o.args, "--set", "reconciler.callbacks.listen=127.0.0.1:0")
		o.env = append(o.env, "LEASEHOLD_DATABASE_ROLES_CALLBACK_DSN="+w.DB.DSN("callback"))
	}
}

// Env sets a variable: Env("HOSTNAME=worker-0").
func Env(assignment string) Option {
	return func(o *startOptions) { o.env = append(o.env, assignment) }
}

// Start starts a program with the world's configuration and the login of its role. Any program
// other than dispatcher and reconciler logs in as a worker. Start does not wait for
// [Process.Ready]. The process is killed when the test ends.
func (w *World) Start(prog string, options ...Option) *Process {
	w.T.Helper()
	role := prog
	if !slices.Contains(stock[:], prog) {
		role = "worker" // a worker with the test's workflows
	}
	o := startOptions{role: role, name: prog, dsn: w.DB.DSN(role)}
	for _, option := range slices.Concat(w.common, options) {
		option(&o)
	}
	args := slices.Concat(o.before, []string{"--config", w.configFile(o.only, o.ownTools)}, o.args)
	environ := append([]string{"LEASEHOLD_DATABASE_DSN=" + o.dsn, clientVariable + "=" + o.name}, o.env...)
	return w.launch(o.name, w.program(prog, o.clock), args, environ)
}

// StartOther starts a program that is not a Leasehold role, such as a remote service. Ready,
// Address, Get and Metric do not work for it.
func (w *World) StartOther(prog string, args ...string) *Process {
	w.T.Helper()
	return w.launch(prog, w.Program(prog), args, nil)
}

// StartCommand is like StartOther, for an executable that is not built from this module.
func (w *World) StartCommand(name string, environ []string, path string, args ...string) *Process {
	w.T.Helper()
	return w.launch(name, path, args, environ)
}

func (w *World) launch(name, path string, args, environ []string) *Process {
	w.T.Helper()
	// No context: the process outlives the call, and the test signals it itself.
	cmd := exec.Command(path, args...) //nolint:noctx // see above
	cmd.SysProcAttr = childAttributes()
	// The processes of a world share a host, with a disk that outlasts them.
	cmd.Env = slices.Concat(cleanEnvironment(), []string{"STATE_DIRECTORY=" + w.dir}, environ)
	out, in, err := os.Pipe()
	if err != nil {
		w.T.Fatal(err)
	}
	cmd.Stdout, cmd.Stderr = in, in
	if err := cmd.Start(); err != nil {
		w.T.Fatalf("start %s: %v", name, err)
	}
	_ = in.Close()
	p := &Process{w: w, Name: name, cmd: cmd, exited: make(chan struct{})}
	go p.read(out)
	w.T.Cleanup(p.cleanup)
	return p
}

// read collects the output of the process until it exits, and then reaps it.
func (p *Process) read(out *os.File) {
	defer out.Close()
	for in := bufio.NewReader(out); ; {
		line, err := in.ReadString('\n')
		if line != "" {
			p.mu.Lock()
			p.lines = append(p.lines, strings.TrimSuffix(line, "\n"))
			p.mu.Unlock()
		}
		if err != nil {
			break
		}
	}
	_ = p.cmd.Wait() // ProcessState has the exit status
	close(p.exited)
}

func (p *Process) cleanup() {
	t := p.w.T
	select {
	case <-p.exited:
		p.mu.Lock()
		expected := p.exitExpected
		p.mu.Unlock()
		if !expected {
			t.Errorf("%s exited by itself: %v", p.Name, p.cmd.ProcessState)
		}
	default:
		p.Kill()
	}
	signs := []string{"DATA RACE", "fatal error: "}
	p.mu.Lock()
	if !p.recovers {
		signs = append(signs, "panic: ")
	}
	p.mu.Unlock()
	for _, sign := range signs {
		if p.Count(sign) > 0 {
			t.Errorf("%s reports a %s", p.Name, sign)
		}
	}
	if t.Failed() {
		lines := p.Log()
		t.Logf("the log of %s ends with:\n%s", p.Name, strings.Join(lines[max(0, len(lines)-40):], "\n"))
	}
}

// PID returns the process id.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Signal sends a signal. It does nothing if the process has exited.
func (p *Process) Signal(s syscall.Signal) {
	p.w.T.Helper()
	if err := p.cmd.Process.Signal(s); err != nil && !errors.Is(err, os.ErrProcessDone) {
		p.w.T.Fatalf("send %v to %s: %v", s, p.Name, err)
	}
}

func (p *Process) expectExit() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.exitExpected = true
}

// Kill sends SIGKILL and waits until the process has exited.
func (p *Process) Kill() {
	p.w.T.Helper()
	p.expectExit()
	p.Signal(syscall.SIGKILL)
	p.Wait()
}

// Terminate sends SIGTERM and returns at once; see [Process.Wait].
func (p *Process) Terminate() {
	p.w.T.Helper()
	p.expectExit()
	p.Signal(syscall.SIGTERM)
}

// MayEnd allows the process to exit by itself without failing the test.
func (p *Process) MayEnd() *Process { p.expectExit(); return p }

// MayRecover allows the process to log the panics of its workflows without failing the test.
func (p *Process) MayRecover() *Process {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.recovers = true
	return p
}

// Freeze sends SIGSTOP and waits until every thread has stopped. The signal is asynchronous, and a
// thread that is still running could do what the test means to prevent.
func (p *Process) Freeze() {
	p.w.T.Helper()
	p.w.Until(p.Name+" has stopped", func() bool {
		p.Signal(syscall.SIGSTOP) // repeated, because another goroutine may call Thaw
		return p.Gone() || Stopped(p.PID())
	})
}

// Thaw resumes a frozen process.
func (p *Process) Thaw() { p.w.T.Helper(); p.Signal(syscall.SIGCONT) }

// Wait waits for the process to exit and returns its exit code, or -1 if a signal ended it.
func (p *Process) Wait() int {
	p.w.T.Helper()
	select {
	case <-p.exited:
		return p.cmd.ProcessState.ExitCode()
	case <-time.After(Limit):
		p.w.T.Fatalf("%s did not end in %s", p.Name, Limit)
		return 0
	}
}

// Gone reports whether the process has exited.
func (p *Process) Gone() bool {
	select {
	case <-p.exited:
		return true
	default:
		return false
	}
}

// Log returns the lines that the process has written so far.
func (p *Process) Log() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return append([]string(nil), p.lines...)
}

// Records returns the log records with this message, decoded.
func (p *Process) Records(message string) []map[string]any {
	var out []map[string]any
	for _, line := range p.Log() {
		var r map[string]any
		if json.Unmarshal([]byte(line), &r) == nil && r["msg"] == message {
			out = append(out, r)
		}
	}
	return out
}

// Count returns the number of log lines that contain all the words.
func (p *Process) Count(words ...string) int {
	n := 0
	for _, line := range p.Log() {
		all := true
		for _, word := range words {
			all = all && strings.Contains(line, word)
		}
		if all {
			n++
		}
	}
	return n
}

// AwaitLog waits until the log matches a regular expression, and returns the match.
func (p *Process) AwaitLog(pattern string) (match string) {
	p.w.T.Helper()
	re := regexp.MustCompile(pattern)
	p.w.Until(p.Name+" logs "+pattern, func() bool {
		if p.Gone() {
			p.w.T.Fatalf("%s exited: %v", p.Name, p.cmd.ProcessState)
		}
		match = re.FindString(strings.Join(p.Log(), "\n"))
		return match != ""
	})
	return match
}

// Address returns the address of the process's probes and metrics.
func (p *Process) Address() string {
	p.w.T.Helper()
	var at string
	p.w.Until(p.Name+" logs its address", func() bool {
		for _, r := range p.Records("process started") {
			at, _ = r["listen"].(string)
		}
		if at == "" && p.Gone() {
			p.w.T.Fatalf("%s exited: %v", p.Name, p.cmd.ProcessState)
		}
		return at != ""
	})
	return at
}

// Callbacks waits until the process can store callbacks, and returns their URL.
func (p *Process) Callbacks() string {
	p.w.T.Helper()
	var at string
	p.w.Until(p.Name+" receives callbacks", func() bool {
		for _, r := range p.Records("callbacks are received") {
			at, _ = r["listen"].(string)
		}
		return at != ""
	})
	p.Ready() // the readiness check now includes the connection that stores callbacks
	return "http://" + at
}

// Get fetches a path from the admin server, and returns the status and body.
func (p *Process) Get(path string) (int, string) { return p.GetAs(path, "") }

// GetAs is like Get, but sends format in the Accept header.
func (p *Process) GetAs(path, format string) (int, string) {
	p.w.T.Helper()
	ctx, cancel := context.WithTimeout(p.w.Ctx, Limit)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+p.Address()+path, nil)
	if err != nil {
		p.w.T.Fatal(err)
	}
	if format != "" {
		req.Header.Set("Accept", format)
	}
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Do(req)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return 0, err.Error()
	}
	return resp.StatusCode, string(body)
}

// Ready waits until the role has started and the readiness probe succeeds.
func (p *Process) Ready() *Process {
	p.w.T.Helper()
	p.w.Until(p.Name+" is ready", func() bool {
		status, _ := p.Get("/readyz")
		return status == http.StatusOK && len(p.Records("role started")) > 0
	})
	return p
}

// Metric returns the value of a series such as `name{label="x"}`, or 0 if it does not exist.
func (p *Process) Metric(series string) float64 {
	p.w.T.Helper()
	_, body := p.Get("/metrics")
	for line := range strings.Lines(body) {
		if value, found := strings.CutPrefix(line, series+" "); found {
			var v float64
			if _, err := fmt.Sscan(value, &v); err != nil {
				p.w.T.Fatalf("read metric %s: %v", series, err)
			}
			return v
		}
	}
	return 0
}
