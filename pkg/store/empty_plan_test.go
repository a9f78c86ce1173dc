//go:build ci

package store_test

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// explained collects the EXPLAIN ANALYZE output of every statement on a store's single connection,
// including those inside functions.
type explained struct {
	mu    sync.Mutex // guards plans
	plans []string
}

// open returns a store whose statements are explained. It connects as a superuser, to load
// auto_explain and call every function.
func (e *explained) open(b *bundle) *store.Store {
	return b.open("superuser", func(c *store.Config) {
		c.MaxConns = 1
		c.BeforeConnect = func(_ context.Context, cc *pgx.ConnConfig) error {
			for name, value := range map[string]string{
				"session_preload_libraries":          "auto_explain",
				"auto_explain.log_min_duration":      "0",
				"auto_explain.log_analyze":           "on",
				"auto_explain.log_nested_statements": "on",
				"client_min_messages":                "log",
			} {
				cc.RuntimeParams[name] = value
			}
			cc.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) {
				e.mu.Lock()
				defer e.mu.Unlock()
				e.plans = append(e.plans, n.Message)
			}
			return nil
		}
	})
}

func (e *explained) reset() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.plans = nil
}

var (
	thrownAway = regexp.MustCompile(`Rows Removed by (?:Join )?Filter: (\d+)`)
	rows       = regexp.MustCompile(`actual time=\S+ rows=(\d+)`)
	loops      = regexp.MustCompile(`loops=(\d+)`)
	// The size of these views depends on the other tests that use the server.
	serverViews = regexp.MustCompile(`\bpg_(stat_activity|locks)\b`)
)

// A session keeps the plans that it made on empty tables. Such a plan can start from a partial
// index, or compare each result with the whole journal: 26 ms for 80 results instead of 1 ms.
func TestPlansFromEmptyTablesUsePrimaryKeys(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	analyze := func(b *bundle) { b.asSuperuser("VACUUM ANALYZE") }
	t.Run("never analyzed", func(t *testing.T) { t.Parallel(); looksUpByKey(t, func(*bundle) {}) })
	// A table that was analyzed while empty still looks empty after its first page.
	t.Run("analyzed while empty", func(t *testing.T) { t.Parallel(); looksUpByKey(t, analyze) })
	// A table of one page is cheaper to scan than to read by index.
	t.Run("analyzed with a few rows", func(t *testing.T) {
		t.Parallel()
		looksUpByKey(t, func(b *bundle) { b.round(1, 3); analyze(b) })
	})
	// If all queue rows are dead, the planner expects one row and scans the whole index for each
	// expired lease.
	t.Run("analyzed while all was taken", func(t *testing.T) {
		t.Parallel()
		looksUpByKey(t, func(b *bundle) { b.queue(100); b.takeRuns(100); b.asSuperuser("ANALYZE") })
	})
}

func looksUpByKey(t *testing.T, before func(*bundle)) {
	b := setup(t)
	var e explained
	s := e.open(b)
	b.worker, b.dispatcher, b.reconciler = s, s, s
	const crowd, batch = 200, 50
	before(b)

	// The first round makes the plans on almost empty tables. The tables are then filled, and a
	// second round is checked.
	first := b.round(1, 3)
	b.doubt(first)
	b.sweep(first)
	waiting := b.queue(crowd)
	for range crowd / 100 {
		for _, h := range b.takeRuns(100) {
			h.plan("a", "pay", keyed)
			waiting--
		}
	}
	if waiting != 0 {
		t.Fatalf("%d runs were not taken", waiting)
	}
	b.queue(crowd)
	e.reset()
	runs := b.round(batch, 1)
	b.doubt(runs)
	e.read(t, batch)
	// The sweeps read each held lease once.
	e.reset()
	b.sweep(runs)
	e.read(t, 2*crowd)
}

// read fails the test for each statement that read too many rows.
func (e *explained) read(t *testing.T, most int) {
	t.Helper()
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.plans) < 5 {
		t.Fatalf("%d plans were seen", len(e.plans))
	}
	for _, plan := range e.plans {
		if serverViews.MatchString(plan) {
			continue
		}
		for _, m := range thrownAway.FindAllStringSubmatch(plan, -1) {
			if n, _ := strconv.Atoi(m[1]); n > most {
				t.Errorf("a statement threw %d rows away in each loop:\n%s", n, plan)
			}
		}
		for _, m := range rows.FindAllStringSubmatch(plan, -1) {
			if n, _ := strconv.Atoi(m[1]); n > 4*most {
				t.Errorf("a part of a statement brought %d rows:\n%s", n, plan)
			}
		}
		for _, m := range loops.FindAllStringSubmatch(plan, -1) {
			if n, _ := strconv.Atoi(m[1]); n > 4*most {
				t.Errorf("a part of a statement was repeated %d times:\n%s", n, plan)
			}
		}
	}
}

// takeRuns acquires n queued runs in one call and reads them.
func (b *bundle) takeRuns(n int) []*held {
	b.t.Helper()
	owners := make([]protocol.Owner, n)
	for i := range owners {
		owners[i] = protocol.NewOwner()
	}
	got, err := b.worker.AcquireRuns(b.ctx, store.AcquireRequest{
		Owners: owners, Workflows: []string{"wf"}, Queues: []string{"default"}, TTL: 10 * time.Minute, Worker: "test",
	})
	if err != nil || len(got) != n {
		b.t.Fatalf("acquired %d runs of %d: %v", len(got), n, err)
	}
	list := make([]*held, n)
	for i, a := range got {
		list[i] = &held{b: b, lease: a.Lease, revision: a.Revision}
	}
	if states, err := b.worker.ReadRuns(b.ctx, got); err != nil || len(states) != n {
		b.t.Fatalf("read %d runs of %d: %v", len(states), n, err)
	}
	return list
}

// round creates fresh tasks, and takes n runs through a step with an operation, with one batch for
// each kind of call. It returns the runs that are still live.
func (b *bundle) round(n, fresh int) []*held {
	b.t.Helper()
	b.queue(fresh)
	runs, ended, judged := b.takeRuns(n), b.takeRuns(n), b.takeRuns(n)
	together(runs, store.WritePlan, func(h *held, w *store.Write) {
		op := h.operation("a", "charge", keyed, `{"amount":1}`)
		w.StepID, w.Operations = op.StepID, []store.NewOperation{op}
	})
	together(ended, store.WriteComplete, func(_ *held, w *store.Write) { w.Payload = []byte(`1`) })
	// Those writes took the fast path. These go through commit_runs.
	plans, ends := make([]store.Write, n), make([]store.Write, n)
	for i := range n {
		plans[i], ends[i] = runs[i].next(store.WritePlan), judged[i].next(store.WriteComplete)
	}
	for _, writes := range [][]store.Write{plans, ends} {
		if out, err := b.worker.CallRuns(b.ctx, writes...); err != nil || out[0].Err != nil {
			b.t.Fatalf("judged: %v, %v", out, err)
		}
	}
	leases, begun := make([]protocol.Lease, n), make([]store.Acquired, n)
	for i, h := range runs {
		h.revision++ // the plan that commit_runs made
		leases[i], begun[i].Lease = h.lease, h.lease
	}
	if _, err := b.worker.RenewLeases(b.ctx, leases, ttl); err != nil {
		b.t.Fatal(err)
	}
	claims := b.claim("charge", n, ttl)
	results, ids := make([]store.OperationResult, len(claims)), make([]protocol.OperationID, len(claims))
	for i, c := range claims {
		results[i], ids[i] = result(c, protocol.OperationSucceeded), c.Claim.OperationID
	}
	if out, err := b.dispatcher.CompleteOperations(b.ctx, results); err != nil || out[0].Err != nil {
		b.t.Fatalf("complete: %v, %v", out, err)
	}
	if states, err := b.worker.ReadRuns(b.ctx, begun); err != nil || len(states) != n {
		b.t.Fatalf("read %d runs of %d: %v", len(states), n, err)
	}
	if ops, err := b.worker.ReadOperations(b.ctx, leases, ids); err != nil || len(ops) != n {
		b.t.Fatalf("read %d operations: %v", len(ops), err)
	}
	return runs
}

// doubt takes one more operation of each run through an expired claim and its resolution.
func (b *bundle) doubt(runs []*held) {
	b.t.Helper()
	together(runs, store.WritePlan, func(h *held, w *store.Write) {
		op := h.operation("b", "lost", keyed, `{}`)
		w.StepID, w.Operations = op.StepID, []store.NewOperation{op}
	})
	n := len(runs)
	if claims := b.claim("lost", n, time.Millisecond); len(claims) != n {
		b.t.Fatalf("claimed %d operations of %d", len(claims), n)
	}
	b.until("the end of the claims", func() bool {
		return b.text(`SELECT (max(dispatch_until) < clock_timestamp())::text FROM leasehold.tool_operations`) == "true"
	})
	if out, err := b.reconciler.ExpireClaims(b.ctx, n); err != nil || len(out) != n {
		b.t.Fatalf("expired %d claims of %d: %v", len(out), n, err)
	}
	doubts, err := b.reconciler.TakeDoubts(b.ctx, protocol.NewOwner(), map[string]int{"lost": n}, ttl)
	if err != nil || len(doubts) != n {
		b.t.Fatalf("took %d doubts of %d: %v", len(doubts), n, err)
	}
	found := make([]store.Resolution, n)
	for i, d := range doubts {
		found[i] = store.Resolution{
			Claim: d.Claim, Call: protocol.NewCallID(), Digest: d.Digest,
			Status: protocol.OperationSucceeded, ResolvedBy: "query", Basis: "succeeded",
		}
	}
	if out, err := b.reconciler.ResolveOperations(b.ctx, found); err != nil || out[0].Err != nil {
		b.t.Fatalf("resolved: %v, %v", out, err)
	}
}

// sweep expires the runs' leases, runs the reconciler's sweeps, and restores the leases.
func (b *bundle) sweep(runs []*held) {
	b.t.Helper()
	ids := make([]string, len(runs))
	for i, h := range runs {
		ids[i] = h.lease.RunID.String()
	}
	these := fmt.Sprintf(`run_id = ANY ('{%s}')`, strings.Join(ids, ","))
	look := func() bool {
		due, err := b.reconciler.LookForWork(b.ctx, []string{"charge"})
		if err != nil {
			b.t.Fatal(err)
		}
		return due.Leases
	}
	b.plant(spot{}, `UPDATE leasehold.worker_leases SET expires_at = now() WHERE `+these)
	if !look() {
		b.t.Error("expired leases are not seen")
	}
	if out, err := b.reconciler.RequeueExpired(b.ctx, len(ids)); err != nil || len(out) != len(ids) {
		b.t.Fatalf("requeued %d runs of %d: %v", len(out), len(ids), err)
	}
	if look() {
		b.t.Error("expired leases are seen, though their runs are in the queue")
	}
	if _, err := b.reconciler.ClampLeases(b.ctx, len(ids)); err != nil {
		b.t.Fatal(err)
	}
	b.plant(spot{}, `DELETE FROM leasehold.run_queue WHERE `+these,
		`UPDATE leasehold.worker_leases SET expires_at = now() + interval '10 minutes' WHERE `+these)
}

// together makes one write for each run concurrently, so that the writes are batched.
func together(runs []*held, kind store.WriteKind, change func(*held, *store.Write)) {
	var all sync.WaitGroup
	for _, h := range runs {
		all.Go(func() {
			if r := h.write(kind, func(w *store.Write) { change(h, w) }); r.Err != nil {
				h.b.t.Errorf("%s: %v", kind, r.Err)
			}
		})
	}
	all.Wait()
}
