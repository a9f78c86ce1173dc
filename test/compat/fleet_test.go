//go:build compat

package compat_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/jackc/pgx/v5"
	"golang.org/x/time/rate"

	"github.com/leasehold/leasehold/test/lab"
)

// fleetFolder has the program of a fleet.
const fleetFolder = "test/compat/testdata/fleet"

// fleetConfig leaves all timing at its defaults. The tool has no key and no lookup, so only an operator could resolve a call whose
// result is lost.
const fleetConfig = `
http: {listen: "127.0.0.1:0"}
console: {listen: "127.0.0.1:0"}
contract: {witness_file: %s/witness}
tools: [{name: send, kind: http, config: {url: "%s/effects", timeout: 2m, capabilities: {class: none}}}]
`

// fleet is an installation under load. Its methods take the programs of the release that they are to run.
type fleet struct {
	*lab.World

	t       *testing.T
	db      database
	service *service
	config  string
	// submitted counts the tasks of the load.
	submitted atomic.Int64
}

func installFleet(t *testing.T, release *lab.Programs) *fleet {
	t.Helper()
	release.Folder(t, "fleet") // build before any clock runs
	current.Folder(t, "fleet")
	f := &fleet{t: t, db: startDatabase(t, ""), service: newService(t, nil)}
	release.Run(t, t.TempDir(), f.db.as("superuser"), "fleet", "migrate", "up").Must(t)
	f.db.createLogins("")
	f.World = lab.NewWorld(t, f.db, current)
	f.config = f.File(fmt.Sprintf(fleetConfig, t.TempDir(), f.service.URL))
	return f
}

// command runs a command with a role's login and the fleet's configuration.
func (f *fleet) command(release *lab.Programs, role string, args ...string) lab.CommandResult {
	f.t.Helper()
	return release.Run(f.t, f.t.TempDir(), append(f.db.as(role), "LEASEHOLD_CONFIG="+f.config), "fleet", args...)
}

// start starts one process of each role.
func (f *fleet) start(release *lab.Programs) (processes []*lab.Process) {
	f.t.Helper()
	program, err := release.Path(f.t.Context(), "fleet")
	check(f.t, err)
	for _, role := range roles {
		processes = append(processes, f.StartCommand(role, f.db.as(role), program, "process", role, "--config", f.config))
	}
	for _, p := range processes {
		p.Ready()
	}
	return processes
}

const (
	tasksPerSecond = 30
	// maxBacklog slows the load on a busy machine, and while no process works.
	maxBacklog = 150
)

const (
	submitSQL     = `SELECT FROM leasehold.submit_task($1, 'order', to_jsonb($2::text))`
	unfinishedSQL = `SELECT count(*) FROM leasehold.agent_runs WHERE finished_at IS NULL`
)

// startLoad submits tasks as an application does, with SQL and the submitter's login, until stopLoad is called.
func (f *fleet) startLoad() (stopLoad func()) {
	f.t.Helper()
	conn, err := pgx.Connect(f.Ctx, f.db.DSN("submitter"))
	check(f.t, err)
	ctx, cancel := context.WithCancel(f.Ctx)
	var submitter sync.WaitGroup
	submitter.Go(func() {
		defer conn.Close(context.WithoutCancel(ctx))
		for pace := rate.NewLimiter(tasksPerSecond, 1); pace.Wait(ctx) == nil; {
			var backlog int
			err := f.Probe.QueryRow(f.Ctx, unfinishedSQL).Scan(&backlog)
			if err == nil && backlog < maxBacklog {
				n := f.submitted.Add(1)
				_, err = conn.Exec(f.Ctx, submitSQL, fmt.Sprint("load-", n), []string{"none", "none", "sleep"}[n%3])
			}
			if err != nil && f.Ctx.Err() == nil {
				f.t.Errorf("submit a task: %v", err)
				return
			}
		}
	})
	stopLoad = func() { cancel(); submitter.Wait() }
	f.t.Cleanup(stopLoad)
	return stopLoad
}

// awaitProgress waits until so many more tasks have succeeded.
func (f *fleet) awaitProgress(tasks int64) {
	f.t.Helper()
	const succeededSQL = `SELECT count(*) FROM leasehold.agent_runs WHERE status = 'succeeded'`
	target := f.Number(succeededSQL) + tasks
	f.Within(lab.Limit, 100*time.Millisecond, "tasks succeed", func() bool { return f.Number(succeededSQL) >= target })
}

// holdResponses waits until some calls have had their effect, and keeps their responses back until respond is called.
func (f *fleet) holdResponses() (respond func()) {
	f.t.Helper()
	var held atomic.Int64
	released := make(chan struct{})
	f.service.Change(func(tool *lab.Tool) {
		tool.Committed = func(a *lab.Arrival) {
			f.service.committed(a)
			held.Add(1)
			a.Wait(released)
		}
	})
	f.Until("calls are in flight", func() bool { return held.Load() >= 4 })
	return func() { close(released) }
}

// checkAllDone waits until all tasks have ended. Each must have succeeded with its two effects, and no call may ever have been unknown.
func (f *fleet) checkAllDone(release *lab.Programs) {
	f.t.Helper()
	const unknownSQL = `SELECT string_agg(DISTINCT operation_id, ' ') FROM leasehold.operation_journal WHERE to_status = 'unknown'`
	f.Within(lab.Limit, 100*time.Millisecond, "all tasks end", func() bool {
		if calls := f.Text(unknownSQL); calls != "null" {
			f.t.Fatalf("these calls have lost their results: %s", calls)
		}
		return f.Number(unfinishedSQL) == 0
	})
	if others := f.Text(`SELECT string_agg(task_id || ' ' || status, ', ') FROM leasehold.agent_runs WHERE status <> 'succeeded'`); others != "null" {
		f.t.Errorf("not all tasks have succeeded: %s", others)
	}
	rows, _ := f.Probe.Query(f.Ctx, `SELECT task_id || step FROM leasehold.agent_tasks, unnest('{/charge,/ship}'::text[]) step`)
	want, err := pgx.CollectRows(rows, pgx.RowTo[string]) // it returns the query's error too
	check(f.t, err)
	if diff := cmp.Diff(slices.Sorted(slices.Values(want)), slices.Sorted(slices.Values(f.service.intents()))); diff != "" {
		f.t.Errorf("effects (-want +got):\n%s", diff)
	}
	if stored := f.Number(`SELECT count(*) FROM leasehold.agent_tasks WHERE task_id LIKE 'load-%'`); stored != f.submitted.Load() {
		f.t.Errorf("%d of %d submitted tasks are stored", stored, f.submitted.Load())
	}
	f.command(release, "operator", "doctor").Must(f.t)
	f.t.Logf("%d tasks", len(want)/2)
}
