//go:build ci

package cli

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/app"
	"github.com/leasehold/leasehold/pkg/runner"
)

// secretMark starts each part of a generated password, so that a search for it finds any part.
const secretMark = "zq9"

// echoServer is a PostgreSQL on loopback that refuses each login and quotes all its parameters.
type echoServer struct {
	port   int
	logins atomic.Int64
}

func startEchoServer(t *testing.T) *echoServer {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &echoServer{port: listener.Addr().(*net.TCPAddr).Port}
	var work sync.WaitGroup
	work.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			work.Go(func() { s.refuse(conn) })
		}
	})
	t.Cleanup(func() { listener.Close(); work.Wait() })
	return s
}

func (s *echoServer) refuse(conn net.Conn) {
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(10 * time.Second))
	backend := pgproto3.NewBackend(conn, conn)
	message, _ := backend.ReceiveStartupMessage()
	if startup, ok := message.(*pgproto3.StartupMessage); ok {
		s.logins.Add(1)
		// The store repeats the message of this code in an error of its own.
		backend.Send(&pgproto3.ErrorResponse{Severity: "FATAL", Code: "22P02", Message: fmt.Sprint(startup.Parameters)})
		backend.Flush()
	} else {
		conn.Write([]byte("N")) // no TLS
	}
}

// generateDSNs puts passwords, with and without escaping, into each spelling of a DSN. A DSN that
// would lead anywhere but to the server is left out.
func (s *echoServer) generateDSNs(random *rand.Rand) (dsns []string) {
	separators := []string{
		"", " ", "\t", "\n", "@", "/", "?", "#", ":", ",", "&", "=", "'", `"`, `\`, "%", "%zz", "%00", "[", "' ", "@[", "ü",
		" dbname=", " user=", " sslmode=", " sslrootcert=", " options=", "&dbname=", "&connect_timeout=", "&pool_max_conns=",
	}
	port := strconv.Itoa(s.port)
	for _, first := range separators {
		for _, second := range []string{"", "=", separators[random.IntN(len(separators))]} {
			part := func() string { return secretMark + strconv.Itoa(random.IntN(1000)) }
			password := part() + first + part() + second + part()
			for _, dsn := range []string{
				"postgres://app:" + password + "@127.0.0.1:" + port + "/app",
				"postgresql://app:" + password + "@127.0.0.1/app?host=127.0.0.1&port=" + port,
				"postgres://app:" + url.QueryEscape(password) + "@127.0.0.1:" + port + "/app?sslmode=require",
				"postgres://127.0.0.1:" + port + "/app?user=app&password=" + password,
				"postgres:/app:" + password + "@127.0.0.1/app?a=b host=127.0.0.1 port=" + port,
				"user=app password=" + password + " host=127.0.0.1 port=" + port,
				"host=127.0.0.1 port=" + port + " user=app password = '" + password + "'",
				"host=127.0.0.1 port=" + port + " user=app sslpassword=" + password,
			} {
				c, err := pgconn.ParseConfig(dsn)
				if err != nil || c.Host == "127.0.0.1" && int(c.Port) == s.port &&
					!slices.ContainsFunc(c.Fallbacks, func(f *pgconn.FallbackConfig) bool { return f.Host != c.Host || f.Port != c.Port }) {
					dsns = append(dsns, dsn)
				}
			}
		}
	}
	random.Shuffle(len(dsns), func(i, j int) { dsns[i], dsns[j] = dsns[j], dsns[i] })
	return dsns
}

// provideDSN passes a DSN in one of the ways that a setting can be given, and returns the flags for it.
func provideDSN(t *testing.T, way int, dsn string) []string {
	t.Helper()
	write := func(name, text string) string {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return name
	}
	t.Setenv("LEASEHOLD_DATABASE_DSN", "")
	switch way % 4 {
	case 0:
		t.Setenv("LEASEHOLD_DATABASE_DSN", dsn)
		return nil
	case 1:
		return []string{"--set", "database.dsn=" + dsn}
	case 2:
		return []string{"--set", "database.dsn_file=" + write("dsn", dsn+"\n")}
	}
	return []string{"--config", write("config.yaml", "database:\n  dsn: "+strconv.Quote(dsn))}
}

// commandLines returns a line for each command, with as many arguments as it needs.
func commandLines(cmd *cobra.Command) (lines [][]string) {
	for _, sub := range cmd.Commands() {
		lines = append(lines, commandLines(sub)...)
	}
	// dev reads no DSN and starts a server. process exits the program; the roles have their own subtest.
	// The completion scripts are written to the program's own output.
	if cmd.HasSubCommands() && cmd.Name() != "console" || cmd.Name() == "dev" || cmd.Name() == "process" || cmd.Parent().Name() == "completion" {
		return lines
	}
	var args []string
	for cmd.ValidateArgs(args) != nil && len(args) < 3 {
		args = append(args, "01900000-0000-7000-8000-000000000001")
	}
	return append(lines, slices.Concat(strings.Fields(cmd.CommandPath())[1:], args, []string{"--reason", "test"}))
}

func expectNoSecret(t *testing.T, args ...string) string {
	t.Helper()
	ctx, stop := context.WithTimeout(t.Context(), 20*time.Second)
	defer stop()
	var out strings.Builder
	Main(ctx, args, Streams{In: strings.NewReader(""), Out: &out, Err: &out}, runner.Builtins())
	if strings.Contains(out.String(), secretMark) {
		t.Fatalf("%q, with %q in the environment, printed:\n%s", args, os.Getenv("LEASEHOLD_DATABASE_DSN"), &out)
	}
	return out.String()
}

// stopOnRetry collects a process's output, and stops the process once it has failed to connect.
type stopOnRetry struct {
	mu      sync.Mutex // guards text
	text    strings.Builder
	signals chan os.Signal
}

func (w *stopOnRetry) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if strings.Contains(string(p), `"attempt":1}`) {
		w.signals <- os.Interrupt
	}
	return w.text.Write(p)
}

func TestNoPartOfADSNIsPrinted(t *testing.T) { //nolint:paralleltest // sets the environment
	t.Chdir(t.TempDir())
	server := startEchoServer(t)
	seed := rand.Uint64()
	t.Log("seed", seed)
	dsns := server.generateDSNs(rand.New(rand.NewPCG(seed, 0)))

	t.Run("every command", func(t *testing.T) {
		connected := 0
		lines := commandLines((&env{}).root())
		for i, line := range lines {
			before := server.logins.Load()
			// This one always reaches the server, with a part of the password as a parameter.
			split := fmt.Sprintf("host=127.0.0.1 port=%d password=a dbname=%s", server.port, secretMark)
			expectNoSecret(t, slices.Concat(line, provideDSN(t, i, split))...)
			if server.logins.Load() > before {
				connected++
			}
			for j := range 4 {
				expectNoSecret(t, slices.Concat(line, provideDSN(t, j, dsns[(4*i+j)%len(dsns)]))...)
			}
		}
		if connected < len(lines)*2/3 {
			t.Errorf("only %d of %d commands connected", connected, len(lines))
		}
	})

	t.Run("more DSNs", func(t *testing.T) {
		lines := [][]string{{"task", "list"}, {"migrate", "status"}, {"rollout", "inventory"}, {"config", "print"}, {"config", "validate"}}
		for i, dsn := range dsns[len(dsns)-250:] {
			expectNoSecret(t, slices.Concat(lines[i%len(lines)], provideDSN(t, i, dsn))...)
		}
	})

	t.Run("every role", func(t *testing.T) {
		program := runner.Builtins()
		roles := []app.Role{app.Worker(program.Workflows, program.Tools, nil), app.Dispatcher(program.Tools), app.Reconciler(program.Tools)}
		retried := 0
		for i, dsn := range dsns[:60] {
			out := &stopOnRetry{signals: make(chan os.Signal, 2)}
			ctx, stop := context.WithTimeout(t.Context(), 20*time.Second)
			err := app.Run(ctx, roles[i%len(roles)], app.Options{
				Environ: []string{"LEASEHOLD_DATABASE_DSN=" + dsn}, Set: []string{"http.listen=127.0.0.1:0", "log.level=debug"},
				Stdout: out, Stderr: out, Signals: out.signals,
			})
			stop()
			printed := fmt.Sprint(&out.text, err)
			if strings.Contains(printed, secretMark) {
				t.Fatalf("%q printed:\n%s", dsn, printed)
			}
			retried += strings.Count(printed, "database is not ready")
		}
		if retried < 30 {
			t.Errorf("only %d processes tried to connect", retried)
		}
	})

	t.Run("in the wrong place", func(t *testing.T) {
		t.Setenv("LEASEHOLD_DATABASE_DSN", "")
		for _, dsn := range []string{"postgres://app:zq9,zq9@127.0.0.1/app", "postgres://app:zq9@127.0.0.1/app?sslmode=disable", "password=zq9 zq9,zq9 host=127.0.0.1"} {
			for _, command := range []string{"print", "validate"} {
				expectNoSecret(t, "config", command, "--set", dsn)
				expectNoSecret(t, append([]string{"config", command, "--set"}, strings.Fields("database.dsn="+dsn)...)...)
				for _, file := range []string{
					"database: %s", "database:\n  roles:\n    worker: %s", "database: {dsn: %s}", "database:\n  dsn_file: %s",
					"tools:\n- name: t\n  kind: sql\n  config:\n    statement: SELECT\n    dsn: %s",
					"tools:\n- name: t\n  kind: sql\n  config:\n    statement: SELECT\n    dsn:\n      value_env: %s",
					"tools:\n- name: t\n  kind: sql\n  config:\n    statement: SELECT\n    dsn:\n      value_file: %s",
				} {
					if err := os.WriteFile("config.yaml", fmt.Appendf(nil, file, dsn), 0o600); err != nil {
						t.Fatal(err)
					}
					expectNoSecret(t, "config", command, "--config", "config.yaml")
				}
			}
			// It names a file, so nothing connects.
			expectNoSecret(t, "task", "list", "--set", "database.dsn_file="+dsn)
		}
	})
}
