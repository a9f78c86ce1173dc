//go:build suite

package ordinary_test

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

const pollInterval = 500 * time.Millisecond

// site is an installation with default settings, and one process of each role.
type site struct {
	*lab.World

	config    string
	processes map[string]*lab.Process
	// importsRetention is false for a release whose `tool import` lacks --retention.
	importsRetention bool

	mu       sync.Mutex // guards all below
	snapshot map[string]state
	readAt   time.Time
}

func newSite(t *testing.T) *site {
	s := &site{World: labtest.New(t, programs), processes: map[string]*lab.Process{}}
	if programs.Prebuilt {
		s.Exec("DROP SCHEMA leasehold CASCADE")
		s.Leasehold([]string{"LEASEHOLD_DATABASE_DSN=" + s.DB.DSN("superuser")}, "migrate", "up").Must(t)
	}
	s.importsRetention = strings.Contains(s.Leasehold(nil, "tool", "import", "--help").Must(t), "--retention")
	return s
}

func (s *site) start(lanes []*lane, apps []*app) {
	var tools, models strings.Builder
	for _, l := range lanes {
		if l.app == nil {
			tools.WriteString(l.toolEntry())
		}
		models.WriteString(l.modelEntry())
	}
	for _, a := range apps {
		tools.WriteString(a.toolEntries())
	}
	s.config = s.File("http: {listen: '127.0.0.1:0'}\ntools:\n" + tools.String() + "models:\n" + models.String())
	for _, role := range []string{"worker", "dispatcher", "reconciler"} {
		s.startRole(role)
	}
}

func (s *site) startRole(role string) {
	s.processes[role] = s.Start("leasehold", s.As(role), lab.WithFile(s.config), lab.Env(secretVariable+"=sample-secret")).Ready()
}

// restart stops a role's process once its replacement is ready.
func (s *site) restart(role string) {
	old := s.processes[role]
	s.startRole(role)
	old.Terminate()
	if code := old.Wait(); code != 0 {
		s.T.Errorf("the %s exited with code %d", role, code)
	}
}

// await reports whether a condition was met in time. It does not fail the test, so that a build
// that leaves work undone still gets its counts.
func (s *site) await(limit time.Duration, condition func() bool) (met bool) {
	began := time.Now()
	s.Within(limit+lab.Limit, pollInterval, "a wait of the day ends", func() bool {
		met = condition()
		return met || time.Since(began) > limit
	})
	return met
}

// state is what became of a task and of its call.
type state struct{ run, failure, operation, attention string }

const statesSQL = `
SELECT r.task_id, r.status, coalesce(r.failure::text, ''), coalesce(o.status, ''), coalesce(o.attention, '')
FROM leasehold.agent_runs r LEFT JOIN leasehold.tool_operations o USING (run_id)`

// states returns a recent state of each task. All lanes share one query.
func (s *site) states() map[string]state {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.readAt) < pollInterval {
		return s.snapshot
	}
	type entry struct {
		task string
		state
	}
	rows, _ := s.Probe.Query(s.Ctx, statesSQL) // CollectRows returns the error
	entries, err := pgx.CollectRows(rows, func(row pgx.CollectableRow) (e entry, err error) {
		err = row.Scan(&e.task, &e.run, &e.failure, &e.operation, &e.attention)
		return e, err
	})
	s.check(err)
	s.snapshot = make(map[string]state, len(entries))
	for _, e := range entries {
		s.snapshot[e.task] = e.state
	}
	s.readAt = time.Now()
	return s.snapshot
}

func (s *site) check(err error) {
	s.T.Helper()
	if err != nil {
		s.T.Fatal(err)
	}
}
