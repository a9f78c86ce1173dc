package app

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/observe/telemetry"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/migrations"
)

// fake returns a worker role that calls run.
func fake(run func(ctx context.Context, env Env) error) Role {
	return Role{
		Name:  config.RoleWorker,
		Drain: func(*config.Config) time.Duration { return time.Minute },
		Prepare: func(*config.Config, *slog.Logger) (Prepared, error) {
			return Prepared{Start: func(env Env) (func(context.Context) error, error) {
				return func(ctx context.Context) error { return run(ctx, env) }, nil
			}}, nil
		},
	}
}

func TestFirstSignalDrainsAndExitsWithZero(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	p := inProcess(t, fake(func(ctx context.Context, _ Env) error {
		<-ctx.Done()
		<-release
		return nil
	}), "--config", configFile(t, pgtest.New(t).DSN("worker")))
	probe := p.url(t)
	until(t, probe+"/readyz", 200, `"ready"`)
	p.signal(syscall.SIGTERM)
	until(t, probe+"/readyz", 503, `"draining"`)
	if code, body := get(t, probe+"/livez"); code != 200 {
		t.Errorf("/livez while draining: %d %s", code, body)
	}
	close(release)
	if code := p.exit(t); code != ExitOK {
		t.Errorf("exit code %d", code)
	}
}

func TestSecondSignalExitsImmediately(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	t.Cleanup(func() { close(release) })
	p := inProcess(t, fake(func(context.Context, Env) error { <-release; return nil }),
		"--config", configFile(t, pgtest.New(t).DSN("worker")))
	until(t, p.url(t)+"/readyz", 200, "ready")
	p.log.wait(t, "role started")
	p.signal(os.Interrupt)
	p.log.wait(t, "process is draining")
	p.signal(os.Interrupt)
	if code := p.exit(t); code != ExitFailed {
		t.Errorf("exit code %d", code)
	}
	if r := p.log.wait(t, "process ended with an error"); r["error"] != ErrHurried.Error() {
		t.Errorf("logged %v", r)
	}
}

func TestDrainTimesOutIfTheRoleDoesNotStop(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	t.Cleanup(func() { close(release) })
	role := fake(nil)
	role.Drain = func(*config.Config) time.Duration { return 10 * time.Millisecond }
	p := &process{role: role, log: slog.New(slog.DiscardHandler), grace: 10 * time.Millisecond}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	p.health = telemetry.NewHealth()
	err := p.supervise(ctx, nil, make(chan error), make(chan error), func(error) {})
	if !errors.Is(err, errNotDrained) {
		t.Errorf("got %v", err)
	}
}

func TestProcessFailsWhenItsRoleEndsUnexpectedly(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name string
		err  error
		want string
	}{
		{"an error", errors.New("no more"), "run worker: no more"},
		{"nothing, before it was told to stop", nil, "role stopped unexpectedly"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			p := inProcess(t, fake(func(context.Context, Env) error { return c.err }),
				"--config", configFile(t, pgtest.New(t).DSN("worker")))
			if code := p.exit(t); code != ExitFailed {
				t.Errorf("exit code %d", code)
			}
			if r := p.log.wait(t, "process ended with an error"); r["error"] != c.want {
				t.Errorf("logged %v", r)
			}
			if s := p.log.text(); s != "" {
				t.Errorf("said it twice: %s", s)
			}
		})
	}
}

func TestProcessWaitsUnreadyForAnUnreachableDatabase(t *testing.T) {
	t.Parallel()
	p := inProcess(t, stock(config.RoleWorker),
		"--config", configFile(t, "postgres://worker:hunter2@127.0.0.1:1/nowhere"))
	probe := p.url(t)
	until(t, probe+"/readyz", 503, "connection refused")
	if code, _ := get(t, probe+"/livez"); code != 200 {
		t.Error("an outage of the database made the process look dead")
	}
	if _, body := get(t, probe+"/readyz"); strings.Contains(body, "hunter2") {
		t.Errorf("/readyz shows the password: %s", body)
	}
	p.log.wait(t, "database is not ready")
	p.signal(syscall.SIGTERM)
	if code := p.exit(t); code != ExitOK {
		t.Errorf("exit code %d", code)
	}
}

func TestProcessWaitsUnreadyForTheMigration(t *testing.T) {
	t.Parallel()
	dsn, err := url.Parse(pgtest.New(t).DSN("worker"))
	if err != nil {
		t.Fatal(err)
	}
	dsn.Path = "/postgres" // This database is never migrated.
	p := inProcess(t, stock(config.RoleWorker), "--config", configFile(t, dsn.String()))
	until(t, p.url(t)+"/readyz", 503, "leasehold migrate up")
	p.signal(syscall.SIGTERM)
	if code := p.exit(t); code != ExitOK {
		t.Errorf("exit code %d", code)
	}
}

func TestProcessExitsOnlyBelowTheDatabasesMinimumProtocol(t *testing.T) {
	t.Parallel()
	db := pgtest.New(t)
	root := db.Conn(t, "superuser")
	later := func(protocol, minimum int) {
		t.Helper()
		if _, err := root.Exec(t.Context(), "UPDATE leasehold.schema_digest SET digest = 'of a later release', protocol = $1, min_protocol = $2", protocol, minimum); err != nil {
			t.Fatal(err)
		}
	}
	later(migrations.Protocol+1, migrations.Protocol)
	p := inProcess(t, stock(config.RoleWorker), "--config", configFile(t, db.DSN("worker")))
	until(t, p.url(t)+"/readyz", 200, `"ready"`)
	p.signal(syscall.SIGTERM)
	if code := p.exit(t); code != ExitOK {
		t.Errorf("exit code %d", code)
	}
	later(migrations.Protocol+1, migrations.Protocol+1)
	p = inProcess(t, stock(config.RoleWorker), "--config", configFile(t, db.DSN("worker")))
	if code := p.exit(t); code != ExitInvalid {
		t.Errorf("exit code %d", code)
	}
	if r := p.log.wait(t, "process ended with an error"); !strings.Contains(fmt.Sprint(r["error"]), "start a newer release") {
		t.Errorf("logged %v", r)
	}
}

func TestAClosedGateMakesAProcessNotReady(t *testing.T) {
	t.Parallel()
	db := pgtest.New(t)
	p := inProcess(t, stock(config.RoleWorker), "--config", configFile(t, db.DSN("worker")))
	probe := p.url(t)
	until(t, probe+"/readyz", 200, `"gate":"ok"`)
	if _, err := db.Conn(t, "operator").Exec(t.Context(), "SELECT leasehold.set_gate('closed', 'test', 'failover')"); err != nil {
		t.Fatal(err)
	}
	until(t, probe+"/readyz", 503, "gate is closed")
	p.signal(syscall.SIGTERM)
	if code := p.exit(t); code != ExitOK {
		t.Errorf("exit code %d", code)
	}
}

func TestEachStockProcessStartsServesItsMetricsAndStopsOnSIGTERM(t *testing.T) {
	t.Parallel()
	for role, own := range map[config.Role]string{
		config.RoleWorker:     `leasehold_loop_silent_seconds{loop="take runs"}`,
		config.RoleDispatcher: `leasehold_loop_silent_seconds{loop="claim"}`,
		config.RoleReconciler: "tool_operation_unknown_oldest_age_seconds 0",
	} {
		t.Run(string(role), func(t *testing.T) {
			t.Parallel()
			p := child(t, role, "--config", configFile(t, pgtest.New(t).DSN(string(role))))
			probe := p.url(t)
			until(t, probe+"/readyz", 200, `"database":"ok"`)
			until(t, probe+"/metrics", 200, own)
			_, metrics := get(t, probe+"/metrics")
			for _, name := range []string{
				`lease_acquire_total{outcome="success"} 0`, `lease_renew_total{outcome="lost"} 0`,
				`protected_write_rejected_total{reason="lease_lost"} 0`, "lease_row_lock_wait_seconds_count 0",
				`tool_operation_unknown_total{tool="charge"} 0`, "workflow_takeover_duration_seconds_count 0",
				"pgxpool_max_conns 10", `leasehold_build_info{`,
			} {
				if !strings.Contains(metrics, name) {
					t.Errorf("no %s in\n%s", name, metrics)
				}
			}
			if code, body := get(t, probe+"/livez"); code != 200 {
				t.Errorf("/livez: %d %s", code, body)
			}
			p.signal(syscall.SIGTERM)
			if code := p.exit(t); code != ExitOK {
				t.Errorf("exit code %d: %s", code, p.log.text())
			}
			if r := p.log.wait(t, "process ended"); r["role"] != string(role) {
				t.Errorf("logged %v", r)
			}
		})
	}
}

// If a loop reported progress under a name other than its registered one, a healthy process would
// fail liveness a minute after start-up.
func TestEveryRegisteredLoopReportsProgress(t *testing.T) {
	t.Parallel()
	for role, loops := range map[config.Role]int{
		config.RoleWorker: 2, config.RoleDispatcher: 2, config.RoleReconciler: 9,
	} {
		t.Run(string(role), func(t *testing.T) {
			t.Parallel()
			p := inProcess(t, stock(role), "--config", configFile(t, pgtest.New(t).DSN(string(role))),
				"--set", "worker.poll_interval=50ms", "--set", "dispatcher.poll_interval=50ms",
				"--set", "reconciler.interval=50ms", "--set", "reconciler.stats_interval=100ms",
				"--set", "reconciler.watchdog_after=500ms",
				"--set", "retention.rules=after=720h", "--set", "retention.interval=1s")
			probe := p.url(t)
			until(t, probe+"/readyz", 200, "ready")
			beaten, last := map[string]bool{}, map[string]float64{}
			limit, tick := time.After(patience), time.NewTicker(30*time.Millisecond)
			defer tick.Stop()
			for len(beaten) < loops {
				_, metrics := get(t, probe+"/metrics")
				for name, silent := range silences(t, metrics) {
					if before, seen := last[name]; seen && silent < before {
						beaten[name] = true
					}
					last[name] = silent
				}
				select {
				case <-tick.C:
				case <-limit:
					t.Fatalf("of %v only %v beat", last, beaten)
				}
			}
			if len(last) != loops {
				t.Errorf("announced: %v", last)
			}
			p.signal(syscall.SIGTERM)
			if code := p.exit(t); code != ExitOK {
				t.Errorf("exit code %d", code)
			}
		})
	}
}

// silences returns the seconds since each loop last reported progress.
func silences(t *testing.T, metrics string) map[string]float64 {
	t.Helper()
	out := map[string]float64{}
	for line := range strings.Lines(metrics) {
		rest, ok := strings.CutPrefix(line, `leasehold_loop_silent_seconds{loop="`)
		if !ok {
			continue
		}
		name, value, _ := strings.Cut(strings.TrimSpace(rest), `"} `)
		f, err := strconv.ParseFloat(value, 64)
		if err != nil {
			t.Fatal(err)
		}
		out[name] = f
	}
	return out
}
