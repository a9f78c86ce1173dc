package worker_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/worker"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// limit bounds every wait of these tests.
const limit = time.Minute

// bundle is a database with the stores of its roles.
type bundle struct {
	db       *pgtest.DB
	admin    *pgxpool.Pool // superuser pool for inspecting and altering tables
	operator *store.Store
	log      *logbook
}

func setup(t *testing.T) *bundle {
	t.Helper()
	b := &bundle{db: pgtest.New(t), log: &logbook{}}
	b.admin = b.db.Pool(t, "superuser")
	b.operator = b.open(t, "operator", 2)
	return b
}

func (b *bundle) open(t *testing.T, role string, conns int32) *store.Store {
	t.Helper()
	st, err := store.Open(t.Context(), store.Config{
		DSN: b.db.DSN(role), MaxConns: conns, AppName: "test " + role, Logger: slog.New(b.log),
	})
	if err != nil {
		t.Fatalf("open store as %s: %v", role, err)
	}
	t.Cleanup(st.Close)
	return st
}

// alter executes SQL without the triggers that protect the tables.
func (b *bundle) alter(t *testing.T, sql string) {
	t.Helper()
	if _, err := b.admin.Exec(t.Context(), "SET LOCAL session_replication_role = replica;"+sql); err != nil {
		t.Fatal(err)
	}
}

// endSleepsSQL ends the sleeps of runs that no worker has in memory.
const endSleepsSQL = `
UPDATE leasehold.run_queue SET available_at = now();
UPDATE leasehold.run_journal SET created_at = created_at - interval '1 day' WHERE payload ? 'sleep'`

// fast returns a configuration with durations short enough for tests.
func fast() worker.Config {
	c := worker.DefaultConfig()
	c.Name = "test"
	c.Slots = 20
	c.PollInterval = 100 * time.Millisecond
	// Frequent heartbeats detect a lost lease quickly. The long TTL and timeout keep a busy machine
	// from losing leases.
	c.LeaseTTL = 30 * time.Second
	c.HeartbeatInterval = time.Second
	c.HeartbeatTimeout = time.Second
	c.TrustMargin = 300 * time.Millisecond
	c.ParkAfter = 5 * time.Second
	c.DrainTimeout = 5 * time.Second
	c.RetryBase = 10 * time.Millisecond
	c.RetryCap = 50 * time.Millisecond
	c.Tools = map[string]tools.Capabilities{"echo": {Class: tools.ClassIdempotencyKey, MaxRequestMS: 1000}}
	return c
}

// running is a started worker.
type running struct {
	stop func() // starts the drain
	done chan struct{}
}

// wait returns when the worker has ended.
func (r *running) wait(t *testing.T) {
	t.Helper()
	select {
	case <-r.done:
	case <-time.After(limit):
		t.Fatal("the worker did not end")
	}
}

func (b *bundle) start(t *testing.T, cfg worker.Config, st worker.Store, wfs ...workflow.Workflow) *running {
	t.Helper()
	return b.startWith(t, cfg, st, worker.Metrics{}, wfs...)
}

func (b *bundle) startWith(t *testing.T, cfg worker.Config, st worker.Store, m worker.Metrics, wfs ...workflow.Workflow) *running {
	t.Helper()
	w, err := worker.New(cfg, st, wfs, slog.New(b.log), m)
	if err != nil {
		t.Fatalf("make worker: %v", err)
	}
	ctx, stop := context.WithCancel(context.WithoutCancel(t.Context()))
	r := &running{stop: stop, done: make(chan struct{})}
	go func() {
		defer close(r.done)
		if err := w.Run(ctx); err != nil {
			t.Errorf("worker ended with %v", err)
		}
	}()
	t.Cleanup(func() {
		stop()
		r.wait(t)
	})
	return r
}

// create makes a task and returns its run.
func (b *bundle) create(t *testing.T, task store.NewTask) protocol.RunID {
	t.Helper()
	if task.TaskID == "" {
		task.TaskID = protocol.TaskID("task-" + protocol.NewOwner().String())
	}
	created, err := b.operator.CreateTasks(t.Context(), store.Actor{Name: "test"}, []store.NewTask{task})
	if err == nil {
		err = created[0].Err
	}
	if err != nil {
		t.Fatalf("create task: %v", err)
	}
	return created[0].RunID
}

// row is the stored state of a run.
type row struct {
	Status          string
	Revision        int64
	Attempts        int
	Result, Failure json.RawMessage
	Epoch           int64
	Owned           bool
	Queued          bool
}

func (b *bundle) run(t *testing.T, id protocol.RunID) row {
	t.Helper()
	var r row
	err := b.admin.QueryRow(t.Context(), `
		SELECT r.status, r.revision, r.attempts, coalesce(r.result, 'null'), coalesce(r.failure, 'null'),
		       coalesce((SELECT max(epoch) FROM leasehold.lease_journal j WHERE j.run_id = r.run_id), 0),
		       EXISTS (SELECT FROM leasehold.worker_leases l WHERE l.run_id = r.run_id AND l.owner IS NOT NULL AND l.expires_at > clock_timestamp()),
		       EXISTS (SELECT FROM leasehold.run_queue q WHERE q.run_id = r.run_id)
		FROM leasehold.agent_runs r WHERE r.run_id = $1`, id.String()).
		Scan(&r.Status, &r.Revision, &r.Attempts, &r.Result, &r.Failure, &r.Epoch, &r.Owned, &r.Queued)
	if err != nil {
		t.Fatalf("read run: %v", err)
	}
	return r
}

// await waits until ok holds for the run. On timeout, it fails the test with the last state.
func (b *bundle) await(t *testing.T, id protocol.RunID, what string, ok func(row) bool) row {
	t.Helper()
	var last row
	eventually(t, what, func() bool {
		last = b.run(t, id)
		return ok(last)
	}, func() any { return last })
	return last
}

func (b *bundle) awaitStatus(t *testing.T, id protocol.RunID, status protocol.RunStatus) row {
	t.Helper()
	return b.await(t, id, "run to be "+string(status), func(r row) bool { return r.Status == string(status) })
}

// eventually polls until ok holds. On timeout, it fails the test with the value of seen.
func eventually(t *testing.T, what string, ok func() bool, seen func() any) {
	t.Helper()
	deadline := time.After(limit)
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for !ok() {
		select {
		case <-deadline:
			t.Fatalf("waited %s for %s; last seen: %+v", limit, what, seen())
		case <-tick.C:
		}
	}
}

// kinds returns the kinds of the run's journal entries, in order.
func (b *bundle) kinds(t *testing.T, id protocol.RunID) string {
	t.Helper()
	var kinds string
	err := b.admin.QueryRow(t.Context(),
		`SELECT coalesce(string_agg(kind, ' ' ORDER BY revision), '') FROM leasehold.run_journal WHERE run_id = $1`, id.String()).Scan(&kinds)
	if err != nil {
		t.Fatalf("read journal: %v", err)
	}
	return kinds
}

// serve acts as a dispatcher until the test ends. respond returns the tool's result, or nil for a
// rejection.
func (b *bundle) serve(t *testing.T, respond func(store.ClaimedOperation) json.RawMessage) {
	t.Helper()
	b.serveTool(t, "echo", respond)
}

// usedUp is the response with which a test's tool fails a call as if it had used up its attempts.
const usedUp = `"used up"`

func (b *bundle) serveTool(t *testing.T, tool string, respond func(store.ClaimedOperation) json.RawMessage) {
	t.Helper()
	st := b.open(t, "dispatcher", 2)
	ctx, stop := context.WithCancel(t.Context())
	var done sync.WaitGroup
	t.Cleanup(func() { stop(); done.Wait() })
	done.Go(func() {
		for tick := time.NewTicker(10 * time.Millisecond); ; {
			select {
			case <-ctx.Done():
				tick.Stop()
				return
			case <-tick.C:
			}
			claimed, err := st.ClaimOperations(ctx, store.ClaimRequest{
				Owner: protocol.NewOwner(), Slots: map[string]int{tool: 50}, TTL: 10 * time.Second,
			})
			if err != nil || len(claimed) == 0 {
				continue
			}
			results := make([]store.OperationResult, len(claimed))
			for i, c := range claimed {
				results[i] = store.OperationResult{
					Claim: c.Claim, Call: protocol.NewCallID(), Digest: c.Digest,
					Status: protocol.OperationSucceeded, Result: respond(c), Basis: string(tools.Succeeded),
				}
				if string(results[i].Result) == usedUp {
					results[i].Result, results[i].Evidence = nil, []byte(`{"ended": "error"}`)
				}
				if results[i].Result == nil {
					results[i].Status, results[i].Basis = protocol.OperationFailedFinal, string(tools.Rejected)
				}
			}
			// As in a dispatcher, a result is written again if a parking run has locked its operation.
			for len(results) > 0 && ctx.Err() == nil {
				outcomes, err := st.CompleteOperations(ctx, results)
				if err != nil {
					continue
				}
				var busy []store.OperationResult
				for i, o := range outcomes {
					if errors.Is(o.Err, protocol.ErrBusy) {
						busy = append(busy, results[i])
					}
				}
				results = busy
			}
		}
	})
}

func echo(c store.ClaimedOperation) json.RawMessage { return c.Body }

// logbook is a slog.Handler that records log lines.
type logbook struct {
	mu    sync.Mutex
	lines []string
	with  []slog.Attr
	root  *logbook
}

func (l *logbook) Enabled(context.Context, slog.Level) bool { return true }
func (l *logbook) WithGroup(string) slog.Handler            { return l }

func (l *logbook) WithAttrs(attrs []slog.Attr) slog.Handler {
	root := l.root
	if root == nil {
		root = l
	}
	return &logbook{root: root, with: append(append([]slog.Attr(nil), l.with...), attrs...)}
}

func (l *logbook) Handle(_ context.Context, r slog.Record) error {
	var b strings.Builder
	b.WriteString(r.Message)
	add := func(a slog.Attr) bool { b.WriteString(" " + a.String()); return true }
	for _, a := range l.with {
		add(a)
	}
	r.Attrs(add)
	root := l.root
	if root == nil {
		root = l
	}
	root.mu.Lock()
	defer root.mu.Unlock()
	root.lines = append(root.lines, b.String())
	return nil
}

// count returns the number of lines that contain all the words.
func (l *logbook) count(words ...string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := 0
	for _, line := range l.lines {
		all := true
		for _, w := range words {
			all = all && strings.Contains(line, w)
		}
		if all {
			n++
		}
	}
	return n
}

func (l *logbook) all() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Join(l.lines, "\n")
}

func (s *shop) continuePast(reason string) {
	s.t.Helper()
	seen := *s.shows("blocked: " + reason).Blocked
	if err := s.operator.ContinueRun(s.t.Context(), s.id, seen, operator); err != nil {
		s.t.Fatal(err)
	}
}

type limitedWorkflow struct {
	workflow.Workflow
	limit int
}

func (w limitedWorkflow) MaxResponseBytes() int { return w.limit }

func (b *bundle) number(t *testing.T, sql string) (n int) {
	t.Helper()
	if err := b.admin.QueryRow(t.Context(), sql).Scan(&n); err != nil {
		t.Errorf("%s: %v", sql, err)
	}
	return n
}

func sequence(n int) code {
	return func(ctx context.Context, r *workflow.Run) error {
		for i := range n {
			if got, err := (workflow.Tool[any, json.RawMessage]{Name: "echo"}).Call(ctx, r, protocol.StepID(fmt.Sprint("s", i)), i); err != nil {
				return err
			} else if string(got) != fmt.Sprint(i) {
				return workflow.Fail(fmt.Errorf("step %d returned %s", i, got))
			}
		}
		return nil
	}
}

func (b *bundle) operations(t *testing.T, run protocol.RunID) string {
	t.Helper()
	var out string
	err := b.admin.QueryRow(t.Context(), `SELECT coalesce(string_agg(step_id || ':' || status, ' ' ORDER BY step_id), '')
		FROM leasehold.tool_operations WHERE run_id = $1`, run.String()).Scan(&out)
	if err != nil {
		t.Fatalf("read operations: %v", err)
	}
	return out
}
