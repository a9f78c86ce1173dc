//go:build compat

package compat_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/time/rate"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
)

const (
	tasksPerSecond = 50
	// maxInFlight slows the load on a busy machine, where requests would otherwise pile up until they time out.
	maxInFlight = 8
)

// Not parallel: the load needs the machine.
func TestRollingUpgradeUnderLoad(t *testing.T) {
	for _, release := range releasesSince(2) {
		if release == latest || release.runsOnCurrentSchema(t) {
			t.Run(release.name, func(t *testing.T) { testRollingUpgrade(t, release) })
		}
	}
}

func testRollingUpgrade(t *testing.T, release *tree) {
	s := newSite(t, release, "")
	later := newLaterReleases(t)
	old := s.old.start()
	traffic := startLoad(t, s.old.startConsole())
	progress := func(tasks int64) {
		t.Helper()
		const succeeded = `SELECT count(*) FROM leasehold.agent_runs WHERE status = 'succeeded'`
		target := s.new.Number(succeeded) + tasks
		s.new.Within(lab.Limit, 100*time.Millisecond, "runs finish", func() bool { return s.new.Number(succeeded) >= target })
	}
	progress(100)

	s.new.migrate()
	upgraded := s.new.start()
	traffic.add(s.new.startConsole())
	progress(200)
	for _, table := range []string{
		"agent_runs", "tool_operations", "worker_leases", "run_journal", "run_queue",
		"operation_journal", "lease_journal", "agent_tasks", "run_waits", "database_gate",
	} {
		later.migrate(t, s.new.DB.DSN("superuser"), table)
		progress(50)
	}
	for i := range old {
		_, before := old[i].Get("/metrics")
		_, now := upgraded[i].Get("/metrics")
		// Metrics with labels appear only after their first sample.
		const unlabelled = `(?m)^((?:lease|tool|workflow|protected)\w+) `
		checkKept(t, matches(unlabelled, before), matches(unlabelled, now))
	}

	// An old pod may restart before it is replaced.
	stop(t, old...)
	restarted := s.old.start()
	progress(100)
	stop(t, restarted...)
	progress(100)

	traffic.stop()
	s.new.Until("all runs succeed", func() bool {
		return s.new.Number(`SELECT count(*) FROM leasehold.agent_runs WHERE status <> 'succeeded'`) == 0
	})
	s.checkOneEffectPerTask(t)
	s.new.cli("doctor")
	for _, p := range slices.Concat(old, upgraded, restarted) {
		for _, line := range p.Log() {
			if len(matches(`(SQLSTATE|"level":"ERROR"|attempt failed)`, line)) > 0 {
				t.Errorf("%s: %s", p.Name, line)
			}
		}
	}
	if old[2].Count("run succeeded") == 0 || upgraded[2].Count("run succeeded") == 0 {
		t.Error("the workers of both versions should have finished runs")
	}
}

// load creates and reads tasks at up to tasksPerSecond, through each console in turn.
type load struct {
	consoles atomic.Pointer[[]console]
	stop     func()
}

func (l *load) add(c console) { l.consoles.Store(new(append(slices.Clone(*l.consoles.Load()), c))) }

func startLoad(t *testing.T, first console) *load {
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute)
	var requests sync.WaitGroup
	l := &load{stop: func() { cancel(); requests.Wait() }}
	l.consoles.Store(&[]console{first})
	t.Cleanup(l.stop)
	requests.Go(func() {
		began, n, inFlight := time.Now(), 0, make(chan struct{}, maxInFlight)
		for pace := rate.NewLimiter(tasksPerSecond, 10); pace.Wait(ctx) == nil; n++ {
			consoles := *l.consoles.Load()
			api := consoles[n%len(consoles)]
			task := store.NewTask{TaskID: protocol.TaskID(fmt.Sprint("load-", n)), Workflow: "order", Input: json.RawMessage("0")}
			if n%3 == 0 {
				task.Input = json.RawMessage("2500") // parks, so either version may replay it
			}
			inFlight <- struct{}{}
			requests.Go(func() {
				defer func() { <-inFlight }()
				created, err := api.CreateTasks(t.Context(), store.Actor{}, []store.NewTask{task})
				if err != nil || created[0].Err != nil {
					t.Errorf("create %s: %v, %v", task.TaskID, created, err)
				} else if _, err := api.GetRun(t.Context(), created[0].RunID); err != nil {
					t.Errorf("read %s: %v", task.TaskID, err)
				}
			})
		}
		t.Logf("%d tasks in %.1f s", n, time.Since(began).Seconds())
	})
	return l
}

// laterReleases applies migrations that do not exist yet. The test binary of package migrations
// runs the real migrator on a folder of SQL.
type laterReleases struct {
	migrator, dir string
	version       int
}

func newLaterReleases(t *testing.T) *laterReleases {
	l := &laterReleases{migrator: filepath.Join(t.TempDir(), "migrator"), dir: t.TempDir(), version: 9000}
	output(t, current.Root, "go", "test", "-c", "-vet=off", "-ldflags=-w", "-o", l.migrator, "./migrations")
	check(t, os.CopyFS(l.dir, os.DirFS(filepath.Join(current.Root, "migrations"))))
	return l
}

// migrate adds a column and a trigger to a table, and replaces all functions.
func (l *laterReleases) migrate(t *testing.T, dsn, table string) {
	t.Helper()
	l.version++
	for name, sql := range map[string]string{
		fmt.Sprintf("schema/%d_later.sql", l.version): "-- +goose Up\nALTER TABLE leasehold." + table + " ADD COLUMN later text;",
		fmt.Sprintf("functions/z%d.sql", l.version): "CREATE OR REPLACE TRIGGER later BEFORE UPDATE OF later ON leasehold." + table +
			" FOR EACH ROW EXECUTE FUNCTION leasehold.refuse_illegal('frozen');",
	} {
		check(t, os.WriteFile(filepath.Join(l.dir, name), []byte(sql), 0o600))
	}
	if applied := output(t, l.dir, "env", "MIGRATIONS_TEST_DIR="+l.dir, l.migrator, dsn); applied != "1" {
		t.Fatalf("applied %s migrations, want 1", applied)
	}
}
