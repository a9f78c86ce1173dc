//go:build release

package mcp_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/exectest"
	"github.com/leasehold/leasehold/internal/testutil/wiretest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// start starts the three stock processes with the tools of section.
func start(t *testing.T, w *lab.World, section string) (dispatcher *lab.Process) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "leasehold.yaml")
	if err := os.WriteFile(file, []byte(lab.BaseSettings+section), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, program := range []string{"worker", "dispatcher", "reconciler"} {
		// Node can take longer to start than the default claim lasts.
		p := w.Start(program, lab.WithFile(file),
			lab.Set("dispatcher.claim_ttl", "30s"), lab.Set("reconciler.claim_ttl", "30s"),
			lab.Set("dispatcher.drain_timeout", "21s"), lab.Set("reconciler.drain_timeout", "21s"))
		if program == "dispatcher" {
			dispatcher = p
		}
	}
	return dispatcher
}

// entity is a request of server-memory's create_entities.
func entity(name string) map[string]any {
	return map[string]any{"entities": []any{
		map[string]any{"name": name, "entityType": "order", "observations": []any{"paid"}},
	}}
}

// dyingServer writes a script that relays server-memory over stdio. On its first start, it kills
// itself and the server after the entity is stored and before the response is sent.
func dyingServer(t *testing.T, commands, memory string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "server.sh")
	script := fmt.Sprintf(`#!/bin/bash
export MEMORY_FILE_PATH=%[2]s
echo started >>%[2]s.starts
if [ -e %[2]s.died ]; then exec %[1]s/mcp-server-memory; fi
# Everything but the answers to tools/call, until one of them is there.
%[1]s/mcp-server-memory | while IFS= read -r line; do
  case $line in
  *structuredContent*|*'"content"'*) if [ -s %[2]s ]; then touch %[2]s.died; kill -KILL 0; fi ;;
  esac
  printf '%%s\n' "$line"
done
`, commands, memory)
	exectest.WriteProgram(t, path, script)
	return path
}

func lines(t *testing.T, path string) int {
	t.Helper()
	raw, err := os.ReadFile(path)
	if err != nil && !os.IsNotExist(err) {
		t.Fatal(err)
	}
	return strings.Count(strings.TrimSpace(string(raw)), "\n") + min(1, len(raw))
}

func TestQueryResolvesResponseLostInServerCrash(t *testing.T) {
	t.Parallel()
	commands := install(t)
	w := labtest.New(t, &programs)
	memory := filepath.Join(t.TempDir(), "memory.jsonl")
	start(t, w, fmt.Sprintf(`
tools:
  - name: memory.create
    kind: mcp
    slots: 2
    config:
      server: {command: %s}
      tool: create_entities
      query: {tool: open_nodes, arguments: {names: ["${request/entities/0/name}"]}, found: /entities/0}
      capabilities: {class: operation_query}
      timeout: 20s
`, dyingServer(t, commands, memory)))
	run := w.Submit(store.NewTask{Input: lab.Plan(lab.Step{ID: "remember", Tool: "memory.create", Request: entity("order-1")})})
	w.Within(2*time.Minute, time.Second/4, "the run's end", func() bool { return w.Run(run).Status == "succeeded" })
	op := w.Op(lab.OpID(run, "remember"))
	if op.Status != "succeeded" || op.Attempts != 1 {
		t.Errorf("the operation is %s after %d attempts", op.Status, op.Attempts)
	}
	if n := lines(t, memory); n != 1 {
		t.Errorf("the server remembers %d things", n)
	}
	if n := w.Number(`SELECT count(*) FROM leasehold.operation_journal WHERE operation_id = $1 AND to_status = 'unknown'`, string(lab.OpID(run, "remember"))); n == 0 {
		t.Error("it was never unknown")
	}
}

func TestServerCrashOfClassNoneNeedsManualReview(t *testing.T) {
	t.Parallel()
	commands := install(t)
	w := labtest.New(t, &programs)
	memory := filepath.Join(t.TempDir(), "memory.jsonl")
	start(t, w, fmt.Sprintf(`
tools:
  - name: memory.create
    kind: mcp
    slots: 2
    config: {server: {command: %s}, tool: create_entities, timeout: 20s}
`, dyingServer(t, commands, memory)))
	run := w.Submit(store.NewTask{Input: lab.Plan(lab.Step{ID: "remember", Tool: "memory.create", Request: entity("order-1")})})
	decideUnknown(t, w, run, "remember")
	if n := lines(t, memory); n != 1 {
		t.Errorf("the server remembers %d things", n)
	}
	if n := lines(t, memory+".starts"); n != 1 {
		t.Errorf("the server was started %d times: nothing was to be sent to it", n)
	}
}

// decideUnknown waits until the operation needs manual review, and resolves it as succeeded.
func decideUnknown(t *testing.T, w *lab.World, run protocol.RunID, step string) {
	t.Helper()
	id := lab.OpID(run, step)
	w.Within(2*time.Minute, time.Second/4, "the operation needs manual review", func() bool {
		return w.Number(`SELECT count(*) FROM leasehold.tool_operations
		  WHERE operation_id = $1 AND status = 'unknown' AND attention IS NOT NULL`, string(id)) == 1
	})
	if op := w.Op(id); op.Attempts != 1 {
		t.Errorf("it was sent %d times", op.Attempts)
	}
	answer := w.Leasehold(w.AsOperator(), "operation", "resolve", string(id), "--happened", "--reason", "seen in the memory")
	if answer.Code != 0 {
		t.Fatalf("decide: %s", answer.Errors)
	}
	w.UntilRun(run, protocol.RunSucceeded)
	if op := w.Op(id); op.Attempts != 1 || op.Status != "succeeded" {
		t.Errorf("decided, it is %s after %d sends", op.Status, op.Attempts)
	}
}

// everything starts server-everything over streamable HTTP and returns its URL.
func everything(t *testing.T) string {
	t.Helper()
	port := wiretest.ReservePort(t)
	cmd := exec.CommandContext(context.Background(), filepath.Join(install(t), "mcp-server-everything"), "streamableHttp")
	cmd.Env = append(os.Environ(), "PORT="+port)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		_ = cmd.Wait()
	})
	address := net.JoinHostPort("127.0.0.1", port)
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(time.Minute); ; <-tick.C {
		if conn, err := net.Dial("tcp", address); err == nil {
			_ = conn.Close()
			return "http://" + address + "/mcp"
		}
		if time.Now().After(end) {
			t.Fatal("server-everything does not listen")
		}
	}
}

// cutter is an HTTP proxy that truncates the response to each tool call.
type cutter struct {
	to string

	mu    sync.Mutex
	calls int // guarded by mu
}

func (c *cutter) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	isCall := bytes.Contains(body, []byte(`"tools/call"`))
	if isCall {
		c.mu.Lock()
		c.calls++
		c.mu.Unlock()
	}
	req, err := http.NewRequestWithContext(r.Context(), r.Method, c.to, bytes.NewReader(body))
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	req.Header = r.Header.Clone()
	// Use one connection per request, because the caller's "Connection: close" is forwarded.
	resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	defer resp.Body.Close()
	for name, values := range resp.Header {
		w.Header()[name] = values
	}
	w.WriteHeader(resp.StatusCode)
	if !isCall {
		_, _ = io.Copy(w, resp.Body)
		return
	}
	answer, _ := io.ReadAll(resp.Body) // the call has taken effect by now
	_, _ = w.Write(answer[:min(20, len(answer))])
	_ = http.NewResponseController(w).Flush()
	panic(http.ErrAbortHandler)
}

func (c *cutter) seen() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.calls
}
