package app

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
	"github.com/leasehold/leasehold/pkg/tools/mcptool"
	"github.com/leasehold/leasehold/pkg/tools/sqltool"
)

// asServer makes the test binary act as an MCP server over stdio. Its value is the file to which
// the server writes its process id.
const asServer = "LEASEHOLD_TEST_MCP_PID_FILE"

func serveMCP() {
	if err := os.WriteFile(os.Getenv(asServer), []byte(strconv.Itoa(os.Getpid())), 0o600); err != nil {
		os.Exit(1)
	}
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		var m struct {
			ID     json.RawMessage
			Method string
		}
		if err := json.Unmarshal(in.Bytes(), &m); err != nil {
			os.Exit(1)
		}
		switch m.Method {
		case "initialize":
			fmt.Printf(`{"jsonrpc":"2.0","id":%s,"result":{"protocolVersion":"2025-11-25","capabilities":{"tools":{}},"serverInfo":{"name":"t","version":"1"}}}`+"\n", m.ID)
		case "tools/list":
			fmt.Printf(`{"jsonrpc":"2.0","id":%s,"result":{"tools":[]}}`+"\n", m.ID)
		case "tools/call":
			fmt.Printf(`{"jsonrpc":"2.0","id":%s,"result":{"content":[],"structuredContent":{}}}`+"\n", m.ID)
		}
	}
}

// openConns counts a server's open connections.
type openConns struct {
	mu   sync.Mutex
	open map[net.Conn]bool
}

func (o *openConns) state(c net.Conn, s http.ConnState) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if s == http.StateClosed || s == http.StateHijacked {
		delete(o.open, c)
		return
	}
	o.open[c] = true
}

func (o *openConns) count() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.open)
}

// An MCP server's process must end with the drain, and not be left as an orphan.
func TestStoppedDispatcherLeaksNoProcessOrConnection(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	scene := ledgertest.New(t)
	conns := &openConns{open: make(map[net.Conn]bool)}
	remote := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write([]byte(`{}`))
	}))
	remote.Config.ConnState = conns.state
	remote.Start()
	t.Cleanup(remote.Close)
	scene.Exec(`CREATE TABLE public.leasehold_effects (operation_id text PRIMARY KEY, run_id uuid NOT NULL,
		step_id text NOT NULL, tool text NOT NULL, digest text NOT NULL, result jsonb,
		recorded_at timestamptz NOT NULL DEFAULT clock_timestamp())`)
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	pidFile, dsnFile := filepath.Join(t.TempDir(), "pid"), filepath.Join(t.TempDir(), "dsn")
	if err := os.WriteFile(dsnFile, []byte(scene.DB.DSN("superuser")), 0o600); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "leasehold.yaml")
	content := fmt.Sprintf(`
http: {listen: '127.0.0.1:0'}
database: {dsn: %q}
tools:
- {name: web, kind: http, config: {url: %q, keep_alive: 10m, capabilities: {class: idempotency_key, retention: 1h}}}
- {name: rows, kind: sql, config: {dsn: {value_file: %q}, statement: SELECT jsonb_build_object(), capabilities: {retention: 1h}}}
- {name: mcp, kind: mcp, config: {server: {command: %q, env: [{name: %s, value: %q}]}, tool: x, capabilities: {class: none}}}
`, scene.DB.DSN("dispatcher"), remote.URL+"/", dsnFile, exe, asServer, pidFile)
	if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	var ids []protocol.OperationID
	for _, tool := range []string{"web", "rows", "mcp"} {
		ids = append(ids, scene.Plan(tool, tools.Capabilities{
			Class: tools.ClassIdempotencyKey, Query: tool == "rows", RetentionMS: 3_600_000, MaxRequestMS: 60_000,
		}, `{}`)...)
	}
	p := inProcess(t, Dispatcher([]tools.Factory{httptool.Factory(), sqltool.Factory(), mcptool.Factory()}), "--config", file)
	for _, id := range ids {
		scene.Until("each tool has answered", func() bool {
			return scene.Status(id).Final()
		})
		if s := scene.Status(id); s != protocol.OperationSucceeded {
			t.Errorf("%s: %s", id, s)
		}
	}
	raw, err := os.ReadFile(pidFile)
	if err != nil {
		t.Fatal(err)
	}
	pid, err := strconv.Atoi(string(raw))
	if err != nil {
		t.Fatal(err)
	}
	sessions := func() string {
		return scene.Text(`SELECT count(*)::text FROM pg_stat_activity WHERE datname = current_database()
			AND application_name = 'leasehold rows'`)
	}
	if conns.count() == 0 || syscall.Kill(pid, 0) != nil || sessions() == "0" {
		t.Errorf("%d connections, process %v, %s sessions: this test proves nothing", conns.count(), syscall.Kill(pid, 0), sessions())
	}
	p.signal(syscall.SIGTERM)
	if code := p.exit(t); code != ExitOK {
		t.Errorf("exit code %d: %s", code, p.log.text())
	}
	if err := syscall.Kill(pid, 0); !errors.Is(err, syscall.ESRCH) {
		t.Errorf("the MCP server is still there: %v", err)
	}
	// The peers need a moment to notice the closed connections.
	scene.Until("the connections are gone", func() bool { return conns.count() == 0 && sessions() == "0" })
}

// holding returns a factory whose adapters are counted in open until they are closed.
func holding(open *atomic.Int32) []tools.Factory {
	return []tools.Factory{{
		Kind: "remote",
		Config: func() any {
			return &struct {
				Broken bool `yaml:"broken"`
			}{}
		},
		New: func(_ string, cfg any, _ tools.Deps) (tools.Adapter, tools.Capabilities, error) {
			if cfg.(*struct {
				Broken bool `yaml:"broken"`
			}).Broken {
				return nil, tools.Capabilities{}, errors.New("broken: is true")
			}
			open.Add(1)
			return held{open: open}, tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: 1000}, nil
		},
	}}
}

type held struct {
	remote
	open *atomic.Int32
}

func (h held) Close() error { h.open.Add(-1); return nil }

func TestToolsAreClosedOnEveryExitPath(t *testing.T) {
	t.Parallel()
	const nowhere = "postgres://x@127.0.0.1:1/nowhere"
	for name, make := range map[string]func([]tools.Factory, ...datapolicy.KMS) Role{"dispatcher": Dispatcher, "reconciler": Reconciler} {
		for _, tt := range []struct {
			name string
			end  func(t *testing.T, role Role)
		}{
			{"after it ran", func(t *testing.T, role Role) {
				p := inProcess(t, role, "--config", configFile(t, pgtest.New(t).DSN(name)))
				p.log.wait(t, "role started")
				p.signal(syscall.SIGTERM)
				p.exit(t)
			}},
			{"without a database", func(t *testing.T, role Role) {
				p := inProcess(t, role, "--config", configFile(t, nowhere))
				p.log.wait(t, "database is not ready")
				p.signal(syscall.SIGTERM)
				p.exit(t)
			}},
			{"as a check", func(t *testing.T, role Role) {
				inProcess(t, role, "--check", "--config", configFile(t, nowhere)).exit(t)
			}},
			{"with a mistake of another tool", func(t *testing.T, role Role) {
				file := configFile(t, nowhere)
				raw, err := os.ReadFile(file)
				if err != nil {
					t.Fatal(err)
				}
				two := strings.Replace(string(raw), "kind: remote}]", "kind: remote}, {name: b, kind: remote, config: {broken: true}}]", 1)
				if err := os.WriteFile(file, []byte(two), 0o600); err != nil {
					t.Fatal(err)
				}
				if code := inProcess(t, role, "--config", file).exit(t); code != ExitInvalid {
					t.Errorf("exit code %d", code)
				}
			}},
			{"without its port", func(t *testing.T, role Role) {
				taken, err := (&net.ListenConfig{}).Listen(context.Background(), "tcp", "127.0.0.1:0")
				if err != nil {
					t.Fatal(err)
				}
				defer taken.Close()
				inProcess(t, role, "--config", configFile(t, nowhere), "--set", "http.listen="+taken.Addr().String()).exit(t)
			}},
		} {
			t.Run(name+" "+tt.name, func(t *testing.T) {
				t.Parallel()
				var open, most atomic.Int32
				factories := holding(&open)
				inner := factories[0].New
				factories[0].New = func(n string, cfg any, d tools.Deps) (tools.Adapter, tools.Capabilities, error) {
					a, c, err := inner(n, cfg, d)
					most.Store(max(most.Load(), open.Load()))
					return a, c, err
				}
				tt.end(t, make(factories))
				if most.Load() == 0 || open.Load() != 0 {
					t.Errorf("%d of %d are still open", open.Load(), most.Load())
				}
			})
		}
	}
}
