package lab

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// Limit bounds every wait. It is long because the machine may be busy. A test that needs a tighter
// bound checks it against database timestamps.
const Limit = 2 * time.Minute

// The lease settings in BaseSettings.
const (
	LeaseTTL          = 5 * time.Second
	HeartbeatInterval = time.Second
)

// BaseSettings is the default configuration of every process. Leases and claims are short enough
// for a test to wait until they expire, and long enough to survive a stall of a second or two.
// Override them for one process with [Set] or [LongLeases].
const BaseSettings = `
worker:
  slots: 20
  poll_interval: 250ms
  lease_ttl: 5s
  heartbeat_interval: 1s
  heartbeat_timeout: 900ms
  trust_margin: 500ms
  park_after: 30s
  drain_timeout: 3s
  retry_base: 100ms
  retry_cap: 1s
dispatcher:
  claim_ttl: 5s
  send_margin: 500ms
  poll_interval: 250ms
  drain_timeout: 2s
reconciler:
  interval: 500ms
  claim_ttl: 5s
  backoff_base: 250ms
  backoff_cap: 2s
  stats_interval: 1s
  drain_timeout: 2s
http: {listen: "127.0.0.1:0"}
log: {level: debug}
`

// World is a database and a tool configuration, with methods to start processes and inspect rows.
type World struct {
	T T
	// Ctx ends with the test.
	Ctx context.Context
	DB  Database
	// Probe is a superuser's connection pool.
	Probe *pgxpool.Pool
	// Operator is a store with the operator's role.
	Operator *store.Store

	programs *Programs
	tools    []toolEntry
	models   []map[string]string
	common   []Option // applied to every process
	tasks    atomic.Int64
	dir      string
}

// NewWorld connects to db. It starts no processes.
func NewWorld(t T, db Database, programs *Programs) *World {
	t.Helper()
	w := &World{T: t, Ctx: t.Context(), DB: db, programs: programs, dir: t.TempDir()}
	w.Probe = w.pool("superuser")
	w.Operator = w.Open("operator", nil)
	return w
}

func (w *World) pool(role string) *pgxpool.Pool {
	w.T.Helper()
	config, err := pgxpool.ParseConfig(w.DB.DSN(role))
	if err != nil {
		w.T.Fatalf("read connection string: %v", err)
	}
	config.MaxConns = 16
	config.ConnConfig.RuntimeParams["application_name"] = "lab"
	// A replaced server can be back before the pool would ping an idle connection.
	config.ShouldPing = func(context.Context, pgxpool.ShouldPingParams) bool { return true }
	pool, err := pgxpool.NewWithConfig(w.Ctx, config)
	if err != nil {
		w.T.Fatalf("open pool as %s: %v", role, err)
	}
	w.T.Cleanup(pool.Close)
	return pool
}

// Program returns the path of a program, and builds it if necessary.
func (w *World) Program(name string) string {
	w.T.Helper()
	return w.program(name, false)
}

func (w *World) program(name string, adjustableClock bool) string {
	w.T.Helper()
	find := w.programs.Path
	if adjustableClock {
		find = w.programs.adjustable
	}
	path, err := find(w.Ctx, name)
	if err != nil {
		w.T.Fatal(err)
	}
	return path
}

// Open opens a store with the login of a role.
func (w *World) Open(role string, change func(*store.Config)) *store.Store {
	w.T.Helper()
	cfg := store.Config{DSN: w.DB.DSN(role), AppName: "test " + role}
	if change != nil {
		change(&cfg)
	}
	s, err := store.Open(w.Ctx, cfg)
	if err != nil {
		w.T.Fatalf("open store as %s: %v", role, err)
	}
	w.T.Cleanup(s.Close)
	return s
}

// Override changes settings for every process that is started afterwards.
func (w *World) Override(values map[string]string) {
	for key, value := range values {
		w.common = append(w.common, Set(key, value))
	}
}

// ConfigFile writes the configuration with the named tools (all if none).
func (w *World) ConfigFile(only ...string) string {
	w.T.Helper()
	return w.configFile(only, "")
}

func (w *World) configFile(only []string, ownTools string) string {
	w.T.Helper()
	var own []toolEntry
	if err := yaml.Unmarshal([]byte(ownTools), &own); err != nil {
		w.T.Fatalf("read the tools of a process: %v", err)
	}
	list := w.tools
	if only != nil {
		list = slices.DeleteFunc(slices.Clone(list), func(e toolEntry) bool { return !slices.Contains(only, e.Name) })
	}
	section, err := yaml.Marshal(struct {
		Tools  []toolEntry
		Models []map[string]string `yaml:",omitempty"`
	}{slices.Concat(list, own), w.models})
	if err != nil {
		w.T.Fatal(err)
	}
	return w.File(BaseSettings + string(section))
}

// File writes a YAML file and returns its path.
func (w *World) File(content string) string {
	w.T.Helper()
	file, err := os.CreateTemp(w.dir, "*.yaml")
	if err != nil {
		w.T.Fatal(err)
	}
	defer file.Close()
	if _, err := file.WriteString(content); err != nil {
		w.T.Fatal(err)
	}
	return filepath.Clean(file.Name())
}

// Step is a step of a plan. Steps without dependencies are sent concurrently.
type Step struct {
	ID      string   `json:"id"`
	Tool    string   `json:"tool"`
	Request any      `json:"request"`
	Needs   []string `json:"needs,omitempty"`
}

// Plan returns the input for the "plan" workflow.
func Plan(steps ...Step) json.RawMessage {
	for i := range steps {
		if steps[i].Request == nil {
			steps[i].Request = map[string]any{"step": steps[i].ID}
		}
	}
	b, err := json.Marshal(map[string]any{"steps": steps})
	if err != nil {
		panic(err)
	}
	return b
}

// Chain returns a plan of n sequential calls, with step ids s1 to sN.
func Chain(tool string, n int) json.RawMessage {
	var steps []Step
	for i := range n {
		st := Step{ID: fmt.Sprintf("s%d", i+1), Tool: tool}
		if i > 0 {
			st.Needs = []string{fmt.Sprintf("s%d", i)}
		}
		steps = append(steps, st)
	}
	return Plan(steps...)
}

// Submit creates a task and returns its run. Workflow is "plan" unless given.
func (w *World) Submit(nt store.NewTask) protocol.RunID {
	w.T.Helper()
	return w.SubmitAll(nt)[0]
}

func (w *World) SubmitAll(list ...store.NewTask) []protocol.RunID {
	w.T.Helper()
	for i := range list {
		if list[i].TaskID == "" {
			list[i].TaskID = protocol.TaskID(fmt.Sprintf("task-%d", w.tasks.Add(1)))
		}
		if list[i].Workflow == "" {
			list[i].Workflow = "plan"
		}
	}
	created, err := w.Operator.CreateTasks(w.Ctx, store.Actor{Name: "test"}, list)
	if err != nil {
		w.T.Fatalf("create tasks: %v", err)
	}
	runs := make([]protocol.RunID, len(created))
	for i, c := range created {
		if c.Err != nil {
			w.T.Fatalf("create task: %v", c.Err)
		}
		runs[i] = c.RunID
	}
	return runs
}

// ActiveRun returns the newest run of a task.
func (w *World) ActiveRun(task protocol.TaskID) protocol.RunID {
	w.T.Helper()
	run, err := protocol.ParseRunID(w.Text(`SELECT active_run_id::text FROM leasehold.agent_tasks WHERE task_id = $1`, string(task)))
	if err != nil {
		w.T.Fatal(err)
	}
	return run
}

// OpID returns the operation id of a run's step.
func OpID(run protocol.RunID, step string) protocol.OperationID {
	id, err := protocol.NewOperationID("default", run, protocol.StepID(step), 1)
	if err != nil {
		panic(err)
	}
	return id
}

// RunRow is the stored state of a run and its lease.
type RunRow struct {
	Status   string
	Revision int64
	Attempts int
	Failure  string
	Epoch    int64  // the highest epoch ever granted
	Owner    string // owner of the unexpired lease, if any
	Queued   bool
	Left     time.Duration // time until the lease expires, by the database clock
}

func (w *World) Run(id protocol.RunID) RunRow {
	w.T.Helper()
	var (
		r    RunRow
		left float64
	)
	err := w.Probe.QueryRow(w.Ctx, `
		SELECT r.status, r.revision, r.attempts, coalesce(r.failure::text, ''),
		  coalesce((SELECT max(epoch) FROM leasehold.lease_journal j WHERE j.run_id = r.run_id), 0),
		  CASE WHEN l.expires_at > clock_timestamp() THEN coalesce(l.owner, '') ELSE '' END,
		  EXISTS (SELECT FROM leasehold.run_queue q WHERE q.run_id = r.run_id),
		  coalesce(extract(epoch FROM l.expires_at - clock_timestamp()), 0)::float8
		FROM leasehold.agent_runs r LEFT JOIN leasehold.worker_leases l USING (run_id)
		WHERE r.run_id = $1`, id.String()).
		Scan(&r.Status, &r.Revision, &r.Attempts, &r.Failure, &r.Epoch, &r.Owner, &r.Queued, &left)
	if err != nil {
		w.T.Fatalf("read run: %v", err)
	}
	r.Left = time.Duration(left * float64(time.Second))
	return r
}

// OpRow is the stored state of an operation. It is zero if the operation does not exist.
type OpRow struct {
	Status     string
	Revision   int64
	Attempts   int
	RemoteID   string
	Result     string
	ResolvedBy string
	Attention  string
	Owner      string // owner of the claim
}

func (w *World) Op(id protocol.OperationID) OpRow {
	w.T.Helper()
	var r OpRow
	err := w.Probe.QueryRow(w.Ctx, `
		SELECT status, revision, attempts, coalesce(remote_id, ''), coalesce(result::text, ''),
		  coalesce(resolved_by, ''), coalesce(attention, ''), coalesce(dispatch_owner, '')
		FROM leasehold.tool_operations WHERE operation_id = $1`, string(id)).
		Scan(&r.Status, &r.Revision, &r.Attempts, &r.RemoteID, &r.Result, &r.ResolvedBy, &r.Attention, &r.Owner)
	if err != nil && !errors.Is(err, pgx.ErrNoRows) {
		w.T.Fatalf("read operation: %v", err)
	}
	return r
}

// Text runs a query that returns one text value. It returns "null" for NULL.
func (w *World) Text(sql string, args ...any) string {
	w.T.Helper()
	var s *string
	if err := w.Probe.QueryRow(w.Ctx, sql, args...).Scan(&s); err != nil {
		w.T.Fatalf("probe %s: %v", sql, err)
	}
	if s == nil {
		return "null"
	}
	return *s
}

// Number runs a query that returns one bigint.
func (w *World) Number(sql string, args ...any) int64 {
	w.T.Helper()
	var n int64
	if err := w.Probe.QueryRow(w.Ctx, sql, args...).Scan(&n); err != nil {
		w.T.Fatalf("probe %s: %v", sql, err)
	}
	return n
}

// Exec runs SQL as the superuser.
func (w *World) Exec(sql string, args ...any) {
	w.T.Helper()
	if _, err := w.Probe.Exec(w.Ctx, sql, args...); err != nil {
		w.T.Fatalf("exec %s: %v", sql, err)
	}
}

// Hold executes sql in a transaction that stays open, with its locks, until
// release is called (which commits) or the test ends (which rolls back).
func (w *World) Hold(sql string, args ...any) (release func()) {
	w.T.Helper()
	tx, err := w.Probe.Begin(w.Ctx)
	if err != nil {
		w.T.Fatal(err)
	}
	// After a commit, Rollback only reports that the transaction is closed.
	w.T.Cleanup(func() { _ = tx.Rollback(context.Background()) })
	if _, err := tx.Exec(w.Ctx, sql, args...); err != nil {
		w.T.Fatalf("hold %s: %v", sql, err)
	}
	return func() {
		w.T.Helper()
		if err := tx.Commit(w.Ctx); err != nil {
			w.T.Errorf("release %s: %v", sql, err)
		}
	}
}

// Begin opens a transaction as a role; it is rolled back with the test.
func (w *World) Begin(role string) pgx.Tx {
	w.T.Helper()
	conn, err := pgx.Connect(w.Ctx, w.DB.DSN(role))
	if err != nil {
		w.T.Fatalf("connect as %s: %v", role, err)
	}
	w.T.Cleanup(func() { _ = conn.Close(context.Background()) }) // the backend may have been terminated
	tx, err := conn.Begin(w.Ctx)
	if err != nil {
		w.T.Fatal(err)
	}
	w.T.Cleanup(func() { _ = tx.Rollback(context.Background()) })
	return tx
}

// Until waits for a condition. It fails the test after Limit.
func (w *World) Until(what string, met func() bool) {
	w.T.Helper()
	w.Within(Limit, 10*time.Millisecond, what, met)
}

// Within is like Until, with the given limit and polling interval. Load tests poll less often,
// because polling adds load.
func (w *World) Within(limit, pause time.Duration, what string, met func() bool) {
	w.T.Helper()
	within(w.T, limit, pause, what, met)
}

// UntilCount waits until a count has risen to want. It is for work that takes minutes on a busy machine:
// it fails only if the count does not rise within [Limit].
func (w *World) UntilCount(what string, want int, count func() int) {
	w.T.Helper()
	for n := count(); n < want; {
		before := n
		w.Within(Limit, 100*time.Millisecond, fmt.Sprintf("there are more than %d of %d %s", before, want, what), func() bool {
			n = count()
			return n > before
		})
	}
}

// Until is [World.Until] for a test that has no World.
func Until(t T, what string, met func() bool) {
	t.Helper()
	within(t, Limit, 20*time.Millisecond, what, met)
}

func within(t T, limit, pause time.Duration, what string, met func() bool) {
	t.Helper()
	tick := time.NewTicker(pause)
	defer tick.Stop()
	for out := time.After(limit); !met(); {
		select {
		case <-tick.C:
		case <-t.Context().Done():
			t.Fatalf("stopped waiting until %s: %v", what, context.Cause(t.Context()))
		case <-out:
			t.Fatalf("timed out after %s waiting until %s", limit, what)
		}
	}
}

// UntilRun waits until a run has a status.
func (w *World) UntilRun(id protocol.RunID, status protocol.RunStatus) RunRow {
	w.T.Helper()
	var r RunRow
	w.Until(fmt.Sprintf("run %s is %s", id, status), func() bool { r = w.Run(id); return r.Status == string(status) })
	return r
}

// UntilOp waits until an operation has a status.
func (w *World) UntilOp(id protocol.OperationID, status protocol.OperationStatus) OpRow {
	w.T.Helper()
	var r OpRow
	w.Until(fmt.Sprintf("operation %s is %s", id, status), func() bool { r = w.Op(id); return r.Status == string(status) })
	return r
}
