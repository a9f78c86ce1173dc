//go:build ci

package store_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// These tests compare the fast paths commit_step and commit_steps with commit_runs. A fast path
// writes the same rows, or none.

// next returns a valid next write of the run.
func (h *held) next(kind store.WriteKind) store.Write {
	h.b.t.Helper()
	w := store.Write{
		Lease: h.lease, Expected: h.revision, Call: protocol.NewCallID(), Kind: kind,
		StepID: "s", Payload: json.RawMessage(`{"n":1}`), TTL: ttl,
	}
	if kind == store.WritePlan {
		w.Operations = []store.NewOperation{h.operation("s", "pay", keyed, `{"amount":1}`)}
	}
	return w
}

// fastKinds are the kinds of write that have a fast path.
var fastKinds = []store.WriteKind{store.WriteStep, store.WriteCheckpoint, store.WritePlan, store.WriteComplete}

func isLone(w store.Write) bool {
	return (w.Kind == store.WriteStep || w.Kind == store.WriteCheckpoint) && len(w.Operations) == 0
}

// ledger returns every row that a write of these runs may change.
func (b *bundle) ledger(runs ...*held) []string {
	b.t.Helper()
	ids := make([]string, len(runs))
	for i, h := range runs {
		ids[i] = h.lease.RunID.String()
	}
	rows := b.column(`SELECT x.t || ' ' || x.v FROM unnest($1::text[]::uuid[]) AS i(id) CROSS JOIN LATERAL (
	    SELECT 'run' AS t, to_jsonb(r) AS v FROM leasehold.agent_runs r WHERE r.run_id = i.id
	    UNION ALL SELECT 'lease', to_jsonb(l) || jsonb_build_object('left', l.expires_at - l.updated_at)
	              FROM leasehold.worker_leases l WHERE l.run_id = i.id
	    UNION ALL SELECT 'entry', to_jsonb(j) FROM leasehold.run_journal j WHERE j.run_id = i.id
	    UNION ALL SELECT 'operation', to_jsonb(o) FROM leasehold.tool_operations o WHERE o.run_id = i.id
	    UNION ALL SELECT 'wait', to_jsonb(w) FROM leasehold.run_waits w WHERE w.run_id = i.id
	    UNION ALL SELECT 'queued', to_jsonb(q) FROM leasehold.run_queue q WHERE q.run_id = i.id) x`, ids)
	slices.Sort(rows)
	return rows
}

// changes returns the rows of is that are not in was.
func changes(was, is []string) string {
	return strings.Join(slices.DeleteFunc(is, func(row string) bool { return slices.Contains(was, row) }), "\n")
}

var (
	anyTime = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:.]+[+-][\d:]+`)
	anyID   = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)
	anyTask = regexp.MustCompile(`"task-\d+"`)
)

// written returns the run's rows, without the ids and times that differ between equivalent runs.
func (h *held) written(w store.Write) string {
	h.b.t.Helper()
	now := h.b.text(`SELECT to_jsonb(updated_at) #>> '{}' FROM leasehold.agent_runs WHERE run_id = $1`, h.lease.RunID.String())
	same := strings.NewReplacer(h.lease.RunID.String(), "RUN", h.lease.Owner.String(), "OWNER", w.Call.String(), "CALL", now, "NOW")
	rows := h.b.ledger(h)
	for i, row := range rows {
		row = anyTime.ReplaceAllString(same.Replace(row), "BEFORE")
		rows[i] = anyTask.ReplaceAllString(anyID.ReplaceAllString(row, "ID"), "TASK")
	}
	slices.Sort(rows)
	return strings.Join(rows, "\n")
}

func TestFastPathsWriteTheSameRowsAsCommitRuns(t *testing.T) {
	t.Parallel()
	b := setup(t)
	type pair struct {
		h *held
		w store.Write
	}
	world := func() (pairs []pair) {
		for _, kind := range fastKinds {
			for _, more := range []bool{false, true} {
				h := b.running()
				h.plan("old", "pay", keyed)
				h.must(store.WriteCheckpoint, func(w *store.Write) { w.Payload = json.RawMessage(`7`) })
				w := h.next(kind)
				switch {
				case !more:
					w.Payload, w.KeepExpiry = nil, true
				case kind == store.WritePlan:
					other := h.operation("other", "ship", `{"class":"none","max_request_ms":0}`, `{"to":"x"}`)
					other.Hold = "approval"
					w.Operations = append(w.Operations, other)
				}
				pairs = append(pairs, pair{h, w})
			}
		}
		return pairs
	}
	long, short, alone := world(), world(), world()
	// Add state that a write must either change or keep: attempts, a wait and a queue row.
	b.plant(spot{}, `UPDATE leasehold.agent_runs SET attempts = 3`,
		`UPDATE leasehold.tool_operations SET status = 'cancelled', revision = 1`,
		`INSERT INTO leasehold.run_waits SELECT run_id, '{x}', 1, created_at FROM leasehold.agent_runs`,
		`INSERT INTO leasehold.run_queue SELECT run_id, workflow, queue, priority, created_at, true FROM leasehold.agent_runs`)

	var judged, plain []store.Write
	for i := range long {
		judged, plain = append(judged, long[i].w), append(plain, short[i].w)
	}
	results, err := b.worker.CallRuns(b.ctx, judged...)
	if err != nil {
		t.Fatal(err)
	}
	if written, err := b.worker.CallSteps(b.ctx, plain...); !written || err != nil {
		t.Fatalf("many: %v, %v", written, err)
	}
	for i, l := range long {
		if results[i].Err != nil || results[i].Revision != l.w.Expected+1 {
			t.Errorf("%s: %+v", l.w.Kind, results[i])
		}
		want := l.h.written(l.w)
		if got := short[i].h.written(short[i].w); got != want {
			t.Errorf("%s among many wrote\n%s\nand not\n%s", l.w.Kind, got, want)
		}
		if a := alone[i]; isLone(a.w) {
			if written, err := b.worker.CallStep(b.ctx, a.w); !written || err != nil {
				t.Errorf("%s alone: %v, %v", a.w.Kind, written, err)
			}
			if got := a.h.written(a.w); got != want {
				t.Errorf("%s alone wrote\n%s\nand not\n%s", a.w.Kind, got, want)
			}
		}
	}
}

// obstacle is a condition under which a fast path must not write.
type obstacle struct {
	name string
	// kinds are the writes to try. Nil means step, plan and complete.
	kinds []store.WriteKind
	spoil func(h *held, w *store.Write)
	// want is the error from commit_runs.
	want error
	// fails means that a constraint or trigger rejects the fast path's rows.
	fails bool
}

func commonObstacles() []obstacle {
	return []obstacle{
		{name: "a missing run", want: protocol.ErrNotFound, spoil: func(_ *held, w *store.Write) { w.Lease.RunID[0]++ }},
		{name: "another owner", want: protocol.ErrLeaseLost, spoil: func(_ *held, w *store.Write) { w.Lease.Owner = protocol.NewOwner() }},
		{name: "an old epoch", want: protocol.ErrLeaseLost, spoil: func(_ *held, w *store.Write) { w.Lease.Epoch-- }},
		{name: "a later epoch", want: protocol.ErrLeaseLost, spoil: func(_ *held, w *store.Write) { w.Lease.Epoch++ }},
		{name: "an old revision", want: protocol.ErrConflict, spoil: func(_ *held, w *store.Write) { w.Expected-- }},
		{name: "a later revision", want: protocol.ErrConflict, spoil: func(_ *held, w *store.Write) { w.Expected++ }},
		{name: "an expired lease", want: protocol.ErrLeaseLost, spoil: func(h *held, _ *store.Write) {
			h.plant(`UPDATE leasehold.worker_leases SET expires_at = clock_timestamp()`)
		}},
		{name: "not started", want: protocol.ErrNotRunning, spoil: func(h *held, _ *store.Write) {
			h.plant(`UPDATE leasehold.agent_runs SET status = 'pending'`)
		}},
		{name: "a finished run", want: protocol.ErrTerminal, spoil: func(h *held, _ *store.Write) {
			h.plant(`UPDATE leasehold.agent_runs SET status = 'cancelled'`)
		}},
		{name: "a repeated call", spoil: func(h *held, w *store.Write) {
			if r := h.b.worker.Commit(h.b.ctx, *w); r.Err != nil {
				h.b.t.Fatal(r.Err)
			}
		}},
		{name: "a zero TTL", want: protocol.ErrInvalid, spoil: func(_ *held, w *store.Write) { w.TTL = 0 }},
		{name: "a TTL over the limit", want: protocol.ErrInvalid, spoil: func(_ *held, w *store.Write) { w.TTL = 2 * time.Hour }},
		{name: "another kind", spoil: func(_ *held, w *store.Write) { w.Kind, w.Operations = store.WriteFail, nil }},
	}
}

func planObstacles() []obstacle {
	plan := []store.WriteKind{store.WritePlan}
	tool := func(capabilities, body string) func(*held, *store.Write) {
		return func(h *held, w *store.Write) {
			w.Operations = []store.NewOperation{h.operation("s", "pay", capabilities, body)}
		}
	}
	return []obstacle{
		{name: "an operation of another run", kinds: plan, want: protocol.ErrInvalid, spoil: func(h *held, w *store.Write) {
			w.Operations[0].ID = h.b.running().operation("s", "pay", keyed, `{}`).ID
		}},
		{name: "an operation of another tenant", kinds: plan, want: protocol.ErrInvalid, spoil: func(_ *held, w *store.Write) {
			w.Operations[0].ID = "other" + w.Operations[0].ID[len("default"):]
		}},
		{name: "a later version", kinds: plan, spoil: func(h *held, w *store.Write) {
			w.Operations = []store.NewOperation{h.version("s", "pay", 2, `{}`)}
		}},
		{name: "a version below", kinds: plan, want: protocol.ErrIntentMismatch, spoil: func(h *held, w *store.Write) {
			if r := h.register(h.version("s", "pay", 2, `{}`)); r.Err != nil {
				h.b.t.Fatal(r.Err)
			}
			w.Expected = h.revision
		}},
		{name: "a resource key", kinds: plan, spoil: tool(oneByAccount, `{"account":"a"}`)},
		{name: "a missing resource", kinds: plan, want: protocol.ErrInvalid, spoil: tool(oneByAccount, `{}`)},
		{name: "an intent by name", kinds: plan, spoil: tool(byInvoice, `{"invoice":"i"}`)},
		{name: "an approval", kinds: plan, spoil: tool(approved, `{}`)},
		{name: "the same intent before", kinds: plan, spoil: func(h *held, w *store.Write) {
			h.plan("s", "pay", keyed)
			w.Expected = h.revision
		}},
		{name: "another intent before", kinds: plan, want: protocol.ErrIntentMismatch, spoil: func(h *held, w *store.Write) {
			h.plan("s", "ship", keyed)
			w.Expected = h.revision
		}},
		{name: "the same intent twice", kinds: plan, fails: true, spoil: func(_ *held, w *store.Write) {
			w.Operations = append(w.Operations, w.Operations[0])
		}},
		{name: "two intents in one", kinds: plan, fails: true, want: protocol.ErrIntentMismatch, spoil: func(h *held, w *store.Write) {
			w.Operations = append(w.Operations, h.operation("s", "ship", keyed, `{}`))
		}},
		{name: "a step's name", kinds: plan, fails: true, want: protocol.ErrInvalid, spoil: func(h *held, w *store.Write) {
			w.Operations[0].ID, w.Operations[0].StepID = protocol.OperationID("default/"+h.lease.RunID.String()+"/a b/1"), "a b"
		}},
		{name: "an effect of the run it resumes", kinds: plan, want: protocol.ErrIntentMismatch, spoil: func(h *held, _ *store.Write) {
			first := h.b.running()
			first.plan("s", "pay", keyed)
			first.plant(`UPDATE leasehold.tool_operations SET status = 'succeeded', resolved_by = 'response'`)
			h.plant(`UPDATE leasehold.agent_runs SET resumed_from = '` + first.lease.RunID.String() + `'`)
		}},
		{
			name: "an operation beside it", kinds: []store.WriteKind{store.WriteStep, store.WriteCheckpoint, store.WriteComplete},
			want: protocol.ErrInvalid, spoil: func(h *held, w *store.Write) { w.Operations = h.next(store.WritePlan).Operations },
		},
		{
			name: "an open operation", kinds: []store.WriteKind{store.WriteComplete}, want: protocol.ErrOpenOperations,
			spoil: func(h *held, w *store.Write) {
				h.plan("s", "pay", keyed)
				w.Expected = h.revision
			},
		},
	}
}

// plant changes the run's rows with the triggers disabled.
func (h *held) plant(sql string) {
	h.b.t.Helper()
	h.b.plant(spot{run: h.lease.RunID.String()}, sql+` WHERE run_id = @run`)
}

func TestFastPathsDeclineIrregularWrites(t *testing.T) {
	t.Parallel()
	b := setup(t)
	before, after := b.running(), b.running()
	for _, c := range slices.Concat(commonObstacles(), planObstacles()) {
		kinds := c.kinds
		if kinds == nil {
			kinds = []store.WriteKind{store.WriteStep, store.WritePlan, store.WriteComplete}
		}
		for _, kind := range kinds {
			what := fmt.Sprintf("%s, %s", kind, c.name)
			h := b.running()
			w := h.next(kind)
			c.spoil(h, &w)
			all := []store.Write{before.next(store.WriteStep), w, after.next(store.WriteCheckpoint)}

			was := b.ledger(before, h, after)
			if written, err := b.worker.CallSteps(b.ctx, all...); written || (err != nil) != c.fails {
				t.Errorf("%s, among many: written %v, %v", what, written, err)
			}
			if isLone(w) {
				if written, err := b.worker.CallStep(b.ctx, w); written || err != nil {
					t.Errorf("%s, alone: written %v, %v", what, written, err)
				}
			}
			if is := b.ledger(before, h, after); !slices.Equal(is, was) {
				t.Fatalf("%s: a fast path wrote\n%s", what, changes(was, is))
			}

			for i, r := range b.worker.Flush(all...) {
				want := c.want
				if i != 1 {
					want = nil
				}
				if !errors.Is(r.Err, want) {
					t.Errorf("%s: write %d of the batch: %v, want %v", what, i+1, r.Err, want)
				}
			}
			before.revision++
			after.revision++
			if wrote := changes(was, b.ledger(h)); (wrote == "") != (c.want != nil || c.name == "a repeated call") {
				t.Errorf("%s: commit_runs wrote %q", what, wrote)
			}
		}
	}
}

func TestFastPathsRespectLocksBatchLimitAndGate(t *testing.T) {
	t.Parallel()
	b := setup(t)
	free, h := b.running(), b.running()
	for _, table := range []string{"worker_leases", "agent_runs"} {
		release := b.hold(`SELECT FROM leasehold.`+table+` WHERE run_id = $1 FOR UPDATE`, h.lease.RunID.String())
		ctx, stop := context.WithTimeout(b.ctx, 10*time.Second)
		if written, err := b.worker.CallStep(ctx, h.next(store.WriteStep)); written || err != nil {
			t.Errorf("a step alone, %s: %v, %v", table, written, err)
		}
		if written, err := b.worker.CallSteps(ctx, free.next(store.WriteStep), h.next(store.WriteStep)); written || err != nil {
			t.Fatalf("among many, %s: %v, %v", table, written, err)
		}
		stop()
		release()
	}

	b.queue(101)
	var many []store.Write
	for _, h := range slices.Concat(b.takeRuns(100), b.takeRuns(1)) {
		many = append(many, h.next(store.WriteStep))
	}
	if written, err := b.worker.CallSteps(b.ctx, many...); written || err != nil {
		t.Errorf("%d writes: %v, %v", len(many), written, err)
	}
	if written, err := b.worker.CallSteps(b.ctx, many[1:]...); !written || err != nil {
		t.Errorf("%d writes: %v, %v", len(many)-1, written, err)
	}

	b.text(`UPDATE leasehold.database_gate SET state = 'closed' RETURNING state`)
	was := b.ledger(h)
	if written, err := b.worker.CallStep(b.ctx, h.next(store.WriteStep)); written || !errors.Is(err, protocol.ErrGateClosed) {
		t.Errorf("a step alone passed a closed gate: %v, %v", written, err)
	}
	if written, err := b.worker.CallSteps(b.ctx, h.next(store.WritePlan)); written || !errors.Is(err, protocol.ErrGateClosed) {
		t.Errorf("a plan passed a closed gate: %v, %v", written, err)
	}
	if is := b.ledger(h); !slices.Equal(is, was) {
		t.Errorf("wrote\n%s", changes(was, is))
	}
}

// lossyConn closes when the response to a long request arrives, so the request commits without the
// client knowing.
type lossyConn struct {
	net.Conn
	left   *atomic.Int32 // responses still to lose, shared by all connections
	then   func()        // if set, runs before the caller sees the error
	doomed atomic.Bool
}

const longRequest = 3000

func (c *lossyConn) Write(p []byte) (int, error) {
	if len(p) > longRequest && c.left.Add(-1) >= 0 {
		c.doomed.Store(true)
	}
	return c.Conn.Write(p)
}

func (c *lossyConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 && c.doomed.Load() {
		if c.then != nil {
			c.then()
		}
		return 0, errors.Join(io.ErrUnexpectedEOF, c.Close())
	}
	return n, err
}

// lossyWorker opens a worker's store that loses responses.
func (b *bundle) lossyWorker(left *atomic.Int32, then func()) *store.Store {
	b.t.Helper()
	return b.open("worker", func(c *store.Config) {
		c.BeforeConnect = func(_ context.Context, cc *pgx.ConnConfig) error {
			dial := cc.DialFunc
			cc.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
				conn, err := dial(ctx, network, address)
				return &lossyConn{Conn: conn, left: left, then: then}, err
			}
			return nil
		}
	})
}

// The first attempt commits and loses its response. The second finds a locked row or a closed gate,
// which does not prove that nothing was written.
func TestRefusalAfterLostResponseIsUnknown(t *testing.T) {
	t.Parallel()
	b := setup(t)
	for name, block := range map[string]func() (undo func()){
		"a locked row": func() func() { return b.hold(`SELECT FROM leasehold.worker_leases FOR UPDATE`) },
		"a closed gate": func() func() {
			b.asSuperuser(`UPDATE leasehold.database_gate SET state = 'closed'`)
			return func() { b.asSuperuser(`UPDATE leasehold.database_gate SET state = 'open'`) }
		},
	} {
		var (
			left atomic.Int32
			undo func()
		)
		lossy := b.lossyWorker(&left, func() { undo = block() })
		run := b.task(nil)
		left.Store(1)
		_, err := lossy.AcquireLease(b.ctx, run, protocol.NewOwner(), ttl, strings.Repeat("x", longRequest))
		undo()
		if !errors.Is(err, protocol.ErrOutcomeUnknown) || b.text(`SELECT epoch::text FROM leasehold.worker_leases WHERE run_id = $1`, run.String()) != "1" {
			t.Errorf("an acquisition, then %s: %v", name, err)
		}
	}
}

func TestFastPathWriteWithLostResponseAppliesOnce(t *testing.T) {
	t.Parallel()
	b := setup(t)
	var left atomic.Int32
	lossy := b.lossyWorker(&left, nil)
	var (
		runs   []*held
		writes []store.Write
	)
	for _, kind := range fastKinds {
		h := b.running()
		w := h.next(kind)
		w.Payload = json.RawMessage(`"` + strings.Repeat("x", longRequest) + `"`)
		runs, writes = append(runs, h), append(writes, w)
	}
	for _, batch := range [][]store.Write{writes[:1], writes[1:]} {
		left.Store(1)
		for i, r := range lossy.Flush(batch...) {
			if r.Err != nil || r.Revision != batch[i].Expected+1 {
				t.Errorf("%s: %+v", batch[i].Kind, r)
			}
		}
		if left.Load() > 0 {
			t.Errorf("no answer to %d writes was lost", len(batch))
		}
	}
	for i, h := range runs {
		if n := b.text(`SELECT count(*) || ' ' || max(revision) FROM leasehold.run_journal WHERE run_id = $1`, h.lease.RunID.String()); n != "2 2" {
			t.Errorf("%s: rows and revision of the journal are %s", writes[i].Kind, n)
		}
	}
}
