//go:build ci

package store_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/internal/tool/rules"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

const costFile = "testdata/cost.json"

// workCost is what PostgreSQL does for one piece of work. It leaves out notifications, which are merged by timing.
type workCost struct {
	// Statements are sent by the store, and Nested ones run inside functions and triggers.
	Statements int `json:"statements"`
	Nested     int `json:"nested_statements"`
	// Buffers and WAL vary a little with random ids, so costFile has ceilings for them.
	Buffers int `json:"max_buffers"`
	WAL     int `json:"max_wal_bytes"`
	// Functions counts the calls of each SQL function that is not inlined.
	Functions map[string]int `json:"functions"`
}

// TestCostOfTheCommonPath makes the store calls of a worker, a dispatcher and a submitter that use no optional feature.
// A benchmark's noise would hide a feature that makes them 5 % slower. If the new cost is justified, run this test with -update.
func TestCostOfTheCommonPath(t *testing.T) {
	t.Parallel()
	var budget map[string]workCost
	if text, err := os.ReadFile(costFile); err != nil || json.Unmarshal(text, &budget) != nil {
		t.Fatalf("%s is missing or is not JSON", costFile)
	}
	m := newCostMeter(t)
	got := map[string]workCost{}
	for _, n := range []int{1, 32} {
		for work, cost := range m.costs(n) {
			name := fmt.Sprintf("%s, batch of %d", work, n)
			t.Logf("%s: %d buffers, %d bytes of WAL", name, cost.Buffers, cost.WAL)
			cost.Buffers, cost.WAL = ceiling(cost.Buffers, budget[name].Buffers), ceiling(cost.WAL, budget[name].WAL)
			got[name] = cost
		}
	}
	if *update {
		text, err := json.MarshalIndent(got, "", "  ")
		m.noError(err)
		m.noError(os.WriteFile(costFile, append(text, '\n'), 0o600))
	} else if diff := cmp.Diff(budget, got); diff != "" {
		t.Errorf("the cost differs from %s (-budget +measured):\n%s", costFile, diff)
	}
}

// ceiling returns current if it fits the measured value, and otherwise a new ceiling. One that is far too high
// does not fit, because it would hide the next increase.
func ceiling(measured, current int) int {
	margin := measured/20 + 4
	if current >= measured && current <= measured+3*margin {
		return current
	}
	return measured + margin
}

// costMeter has a private server, on which nothing runs but the measured calls.
type costMeter struct{ *bundle }

const costTool = "pay"

func newCostMeter(t *testing.T) costMeter {
	t.Helper()
	b := setupWithoutStores(t, pgtest.NewPrivate(t, map[string]string{
		"shared_preload_libraries": "pg_stat_statements", "pg_stat_statements.track": "all", "track_functions": "all", "autovacuum": "off",
	}))
	b.asSuperuser(`CREATE EXTENSION pg_stat_statements`)
	oneSession := func(c *store.Config) { c.MaxConns = 1 }
	b.operator, b.worker, b.dispatcher = b.open("operator", oneSession), b.open("worker", oneSession), b.open("dispatcher", oneSession)
	sender := rules.Sender{Contract: "0123456789abcdef", Capabilities: json.RawMessage(keyed), Protects: []rules.Field{}}
	dispatcher := b.reportAs("dispatcher", rules.Report{
		Role: "dispatcher", Tools: toolRules{costTool: {}}, Senders: map[string]rules.Sender{costTool: sender},
	})
	b.dispatcher.SetSenders(dispatcher.Senders)
	return costMeter{b}
}

// costs returns the cost of each kind of work for n runs at once.
func (m costMeter) costs(n int) map[string]workCost {
	var empty, step, call []workCost
	for range 12 {
		empty = append(empty, m.measure(func() { m.commitAll(m.startRuns(n), completion) }))
		runs := m.startRuns(n)
		step = append(step, m.measure(func() { m.commitAll(runs, localStep) }))
		call = append(call, m.measure(func() { m.callTool(runs) }))
		m.commitAll(runs, completion)
	}
	return map[string]workCost{"empty run": lowest(empty), "local step": lowest(step), "plain call": lowest(call)}
}

// lowest returns the lowest costs of several rounds. That leaves out work that only some rounds do, such as planning a
// statement, opening a connection or splitting an index page.
func lowest(rounds []workCost) workCost {
	low := rounds[0]
	for _, r := range rounds[1:] {
		low.Statements, low.Nested = min(low.Statements, r.Statements), min(low.Nested, r.Nested)
		low.Buffers, low.WAL = min(low.Buffers, r.Buffers), min(low.WAL, r.WAL)
		for name, calls := range low.Functions {
			low.Functions[name] = min(calls, r.Functions[name])
		}
	}
	maps.DeleteFunc(low.Functions, func(_ string, calls int) bool { return calls == 0 })
	return low
}

func (m costMeter) measure(work func()) workCost {
	m.flushStatistics()
	m.asSuperuser(`SELECT pg_stat_statements_reset(), pg_stat_reset()`)
	work()
	m.flushStatistics()
	cost := workCost{Functions: map[string]int{}}
	m.noError(m.probe.QueryRow(m.ctx, `
		SELECT sum(calls) FILTER (WHERE toplevel), sum(calls) FILTER (WHERE NOT toplevel),
		       sum(shared_blks_hit + shared_blks_read) FILTER (WHERE toplevel), sum(wal_bytes) FILTER (WHERE toplevel)
		FROM pg_stat_statements WHERE query !~ 'pg_notify|pg_stat_'`).Scan(&cost.Statements, &cost.Nested, &cost.Buffers, &cost.WAL))
	rows, err := m.probe.Query(m.ctx, `SELECT funcname, calls FROM pg_stat_user_functions WHERE schemaname = 'leasehold'`)
	m.noError(err)
	var (
		name  string
		calls int
	)
	_, err = pgx.ForEachRow(rows, []any{&name, &calls}, func() error {
		cost.Functions[name] += calls
		return nil
	})
	m.noError(err)
	return cost
}

// flushStatistics makes each store's session publish its counts of function calls.
func (m costMeter) flushStatistics() {
	for _, s := range []*store.Store{m.operator, m.worker, m.dispatcher} {
		_, err := s.Pool().Exec(m.ctx, `SELECT pg_stat_force_next_flush()`)
		m.noError(err)
	}
}

// startRuns creates n tasks, and acquires them as an idle worker with the default slots does.
func (m costMeter) startRuns(n int) []*held {
	tasks := make([]store.NewTask, n)
	for i := range tasks {
		tasks[i] = store.NewTask{TaskID: protocol.TaskID(fmt.Sprint("task-", m.tasks.Add(1))), Workflow: "wf", Input: json.RawMessage(`{"order":1}`)}
	}
	_, err := m.operator.CreateTasks(m.ctx, store.Actor{Name: "test"}, tasks)
	m.noError(err)
	owners := make([]protocol.Owner, 100)
	for i := range owners {
		owners[i] = protocol.NewOwner()
	}
	acquired, err := m.worker.AcquireRuns(m.ctx, store.AcquireRequest{
		Owners: owners, Workflows: []string{"wf"}, Queues: []string{"default"}, TTL: ttl, Worker: "test",
	})
	if err != nil || len(acquired) != n {
		m.t.Fatalf("acquired %d of %d runs: %v", len(acquired), n, err)
	}
	runs := make([]*held, n)
	for i, a := range acquired {
		runs[i] = &held{b: m.bundle, lease: a.Lease, revision: a.Revision}
	}
	return runs
}

// commitAll makes one write for each run, in one batch.
func (m costMeter) commitAll(runs []*held, write func(*held) store.Write) {
	writes := make([]store.Write, len(runs))
	for i, h := range runs {
		w := write(h)
		w.Lease, w.Expected, w.Call, w.TTL, w.KeepExpiry = h.lease, h.revision, protocol.NewCallID(), ttl, true
		writes[i] = w
	}
	for i, r := range m.worker.Flush(writes...) {
		m.noError(r.Err)
		runs[i].revision = r.Revision
	}
}

func completion(*held) store.Write {
	return store.Write{Kind: store.WriteComplete, Payload: json.RawMessage(`1`)}
}

func localStep(*held) store.Write {
	return store.Write{Kind: store.WriteStep, StepID: "think", Payload: json.RawMessage(`{"do":1}`)}
}

func registration(h *held) store.Write {
	op := h.operation("pay", costTool, keyed, `{"text":"`+strings.Repeat("x", 189)+`"}`)
	return store.Write{Kind: store.WritePlan, StepID: op.StepID, Payload: json.RawMessage(`{"calls":[]}`), Operations: []store.NewOperation{op}}
}

// callTool registers a call for each run, claims the calls, stores their results and reads those.
func (m costMeter) callTool(runs []*held) {
	m.commitAll(runs, registration)
	var (
		results []store.OperationResult
		ids     []protocol.OperationID
		leases  []protocol.Lease
	)
	for _, c := range m.claim(costTool, 100, ttl) {
		results, ids = append(results, result(c, protocol.OperationSucceeded)), append(ids, c.Claim.OperationID)
	}
	_, err := m.dispatcher.CompleteOperations(m.ctx, results)
	m.noError(err)
	for _, h := range runs {
		leases = append(leases, h.lease)
	}
	if finished, err := m.worker.ReadOperations(m.ctx, leases, ids); err != nil || len(finished) != len(runs) {
		m.t.Fatalf("%d of %d calls have finished: %v", len(finished), len(runs), err)
	}
}
