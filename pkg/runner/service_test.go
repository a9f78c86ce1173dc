package runner_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/functool"
)

type fixture struct {
	*runner.Service
	admin    *pgxpool.Pool
	registry *prometheus.Registry
}

// setup returns a service with the given tools, and submits one task per tool that calls it.
func setup(t *testing.T, list ...tools.Factory) fixture {
	t.Helper()
	db, registry := pgtest.New(t), prometheus.NewRegistry()
	s := &runner.Service{
		Program: runner.Builtins(), Registerer: registry, Logger: slog.New(slog.NewTextHandler(t.Output(), nil)),
		DSNs:     map[runner.Role]string{"worker": db.DSN("worker"), "dispatcher": db.DSN("dispatcher"), "reconciler": db.DSN("reconciler")},
		Settings: map[string]string{"edition": "2", "reconciler.interval": "100ms", "reconciler.backoff_base": "50ms", "database.max_conns": "3"},
	}
	s.Program.Tools = append(s.Program.Tools, list...)
	operator, err := store.Open(t.Context(), store.Config{DSN: db.DSN("operator")})
	if err != nil {
		t.Fatal(err)
	}
	defer operator.Close()
	for _, f := range list {
		input := fmt.Appendf(nil, `{"steps":[{"id":"s","tool":%q,"request":21}]}`, f.Tool)
		task := store.NewTask{TaskID: protocol.TaskID(f.Tool), Workflow: "plan", Input: input}
		if _, err := operator.CreateTasks(t.Context(), store.Actor{Name: "test"}, []store.NewTask{task}); err != nil {
			t.Fatal(err)
		}
	}
	return fixture{s, db.Pool(t, "superuser"), registry}
}

// start runs the service. stop ends its context, and wait also waits for Run.
func (f fixture) start(t *testing.T) (stop, wait func()) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := f.Run(ctx); err != nil {
			t.Errorf("Run: %v", err)
		}
	}()
	wait = func() { stop(); <-done } // the drain timeout limits this
	t.Cleanup(wait)
	eventually(t, "the service is ready", func() bool { return f.Ready(ctx) == nil && f.Live() == nil })
	return stop, wait
}

func eventually(t *testing.T, what string, met func() bool) {
	t.Helper()
	for limit, tick := time.After(time.Minute), time.Tick(20*time.Millisecond); !met(); {
		select {
		case <-tick:
		case <-limit:
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

func (f fixture) awaitOperation(t *testing.T, tool, want string) {
	t.Helper()
	eventually(t, tool+" is "+want, func() bool {
		var got string
		err := f.admin.QueryRow(t.Context(), `SELECT concat_ws(' ', status, result, resolved_by)
			FROM leasehold.tool_operations WHERE tool_name = $1`, tool).Scan(&got)
		return err == nil && got == want
	})
}

func double(_ context.Context, n int) (int, error) { return 2 * n, nil }

func TestServiceRunsFunctionTools(t *testing.T) {
	t.Parallel()
	var none functool.Options
	failWith := func(err error) functool.Func[int, int] {
		return func(context.Context, int) (int, error) { return 0, err }
	}
	f := setup(t,
		functool.New("succeeds", none, double),
		functool.New("rejects", none, failWith(functool.Reject("no"))),
		functool.New("errs", none, failWith(errors.New("reset"))),
		functool.New("panics", none, func(context.Context, int) (int, error) { panic("bug") }),
		functool.NewWithQuery("queried", none, failWith(errors.New("reset")), double))
	f.start(t)
	f.awaitOperation(t, "succeeds", "succeeded 42 response")
	f.awaitOperation(t, "rejects", `failed_final {"error": "no"} response`)
	f.awaitOperation(t, "errs", "unknown")
	f.awaitOperation(t, "panics", "unknown")
	f.awaitOperation(t, "queried", "succeeded 42 query")
}

func TestServiceDrainsCallsInFlight(t *testing.T) {
	t.Parallel()
	entered, release := make(chan struct{}, 1), make(chan struct{})
	f := setup(t, functool.New("slow", functool.Options{}, func(ctx context.Context, n int) (int, error) {
		entered <- struct{}{}
		select {
		case <-release:
		case <-ctx.Done():
		}
		return n, ctx.Err()
	}))
	stop, wait := f.start(t)
	eventually(t, "the call starts", func() bool { return len(entered) == 1 })
	stop()
	eventually(t, "the dispatcher drains", func() bool { return strings.Contains(fmt.Sprint(f.Ready(t.Context())), "dispatcher is draining") })
	close(release)
	wait()
	f.awaitOperation(t, "slow", "succeeded 21 response")
}

func TestWorkerAloneNeverCallsAFunctionTool(t *testing.T) {
	t.Parallel()
	f := setup(t, functool.New("t", functool.Options{}, func(context.Context, int) (int, error) {
		t.Error("the worker called the tool")
		return 0, nil
	}))
	f.Roles = []runner.Role{runner.RoleWorker}
	f.start(t)
	f.awaitOperation(t, "t", "prepared")
}

func TestServiceHoldsItsMetricsOnlyWhileItRuns(t *testing.T) {
	t.Parallel()
	f := setup(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for range 2 {
		_, wait := f.start(t)
		other := &runner.Service{Program: f.Program, DSNs: f.DSNs, Logger: f.Logger, Registerer: f.registry}
		for want, s := range map[string]*runner.Service{"register metrics": other, "already running": f.Service} {
			if err := s.Run(ctx); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("second Run = %v, want %q", err, want)
			}
		}
		if n, err := testutil.GatherAndCount(f.registry, "leasehold_build_info"); n != 3 {
			t.Errorf("%d build series, want one per role: %v", n, err)
		}
		wait()
		if n, err := testutil.GatherAndCount(f.registry); n != 0 || f.Live() == nil {
			t.Errorf("after Run: %d series (%v), Live = %v", n, err, f.Live())
		}
	}
}

func TestServiceValidatesBeforeItConnects(t *testing.T) {
	t.Parallel()
	tool := func(name string, o functool.Options) []tools.Factory {
		return []tools.Factory{functool.New(name, o, double)}
	}
	valid := tool("t", functool.Options{})
	for want, c := range map[string]struct {
		tools    []tools.Factory
		file     string
		roles    []runner.Role
		settings map[string]string
	}{
		"<nil>":                  {tools: valid, file: "tools: [{name: t, kind: func, slots: 2}]"},
		"is also defined in Go":  {tools: valid, file: "tools: [{name: t, kind: http}]"},
		"func (t)":               {tools: valid, file: "tools: [{name: typo, kind: func}]"},
		"is defined twice":       {tools: append(valid, valid...)},
		"the name must be":       {tools: tool("a b", functool.Options{})},
		"needs a query":          {tools: tool("t", functool.Options{Class: tools.ClassDeterministicID}), roles: []runner.Role{"worker"}},
		"on_cancel":              {tools: tool("t", functool.Options{OnCancel: tools.OnCancelCancel})},
		"must be less than 1h":   {tools: tool("t", functool.Options{Timeout: time.Hour})},
		"and max_request (1s)":   {tools: tool("t", functool.Options{MaxRequest: time.Second})},
		"function is nil":        {tools: []tools.Factory{functool.New[int, int]("t", functool.Options{}, nil)}},
		`role "console" is not`:  {roles: []runner.Role{"console"}},
		"(Service): unknown key": {settings: map[string]string{"worker.slot": "1"}},
	} {
		dir := t.TempDir()
		s := runner.Service{
			Program: runner.Builtins(), Roles: c.roles, Settings: c.settings,
			ConfigFile: filepath.Join(dir, "c.yaml"), Logger: slog.New(slog.DiscardHandler),
		}
		s.Program.Tools = append(s.Program.Tools, c.tools...)
		if err := os.WriteFile(s.ConfigFile, []byte("database: {dsn: 'host="+dir+"'}\n"+c.file), 0o600); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if err := s.Run(ctx); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("Run = %v, want %q", err, want)
		}
	}
}
