package receiver_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

func TestMain(m *testing.M) { pgtest.Main(m) }

// receiver is the example's database with one virtual machine.
type receiver struct {
	*pgx.Conn

	t  *testing.T
	db *pgtest.DB
}

// newReceiver passes the DSN in the environment, as the example does, so its tests cannot run in
// parallel.
func newReceiver(t *testing.T) receiver {
	t.Helper()
	schema, err := os.ReadFile("receiver.sql")
	if err != nil {
		t.Fatal(err)
	}
	db := pgtest.New(t)
	r := receiver{db.Conn(t, ""), t, db}
	for _, sql := range []string{string(schema), `INSERT INTO vms VALUES ('web', 1)`} {
		if _, err := r.Exec(t.Context(), sql); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("VMS_DSN", db.DSN(""))
	return r
}

// sender builds the tool in leasehold.yaml, with its own connections.
func (r receiver) sender() tools.Tool {
	r.t.Helper()
	cfg, err := config.Load(config.Options{File: "leasehold.yaml"})
	if err != nil {
		r.t.Fatal(err)
	}
	registry, err := config.BuildRegistry(cfg, runner.Builtins().Tools, tools.Deps{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		r.t.Fatal(err)
	}
	made, ok := registry.Get("vms.resize")
	if !ok {
		r.t.Fatal("leasehold.yaml has no tool vms.resize")
	}
	r.t.Cleanup(func() { _ = made.Adapter.(interface{ Close() error }).Close() })
	return made
}

func (r receiver) number(sql string, args ...any) (n int) {
	r.t.Helper()
	if err := r.QueryRow(r.t.Context(), sql, args...).Scan(&n); err != nil {
		r.t.Fatalf("%s: %v", sql, err)
	}
	return n
}

func operation(run protocol.RunID, step string, f protocol.Fence, cpus int) tools.Request {
	id, err := protocol.NewOperationID("acme", run, protocol.StepID(step), 1)
	if err != nil {
		panic(err) // the tests use valid names
	}
	body, digest, err := protocol.DigestRequest(fmt.Appendf(nil, `{"vm":"web","cpus":%d}`, cpus))
	if err != nil {
		panic(err)
	}
	return tools.Request{
		OperationID: id, RunID: run, StepID: protocol.StepID(step), Tool: "vms.resize", Fence: f,
		Body: body, Digest: digest, Attempt: 1,
	}
}

var first, second = protocol.RunID{1}, protocol.RunID{2}

func at(incarnation protocol.Incarnation, epoch protocol.Epoch) protocol.Fence {
	return protocol.Fence{Incarnation: incarnation, Epoch: epoch}
}

func TestStaleSenderIsRejectedWithoutEffect(t *testing.T) {
	r := newReceiver(t)
	made := r.sender()
	asked := made.Adapter.(tools.Querier)
	for _, step := range []struct {
		name string
		req  tools.Request
		late string // the expected rejection message, or "" for none
		cpus int    // the machine's CPUs afterwards
	}{
		{"the first", operation(first, "a", at(1, 1), 2), "", 2},
		{"after a takeover", operation(first, "b", at(1, 3), 3), "", 3},
		{"of the epoch between", operation(first, "c", at(1, 2), 4), "late: epoch 2", 3},
		{"a repetition of the first", operation(first, "a", at(1, 1), 2), "", 3},
		{"of the next run", operation(second, "a", at(1, 1), 5), "", 5},
		{"of the run before", operation(first, "d", at(1, 9), 6), "late: run", 5},
		{"after a failover", operation(second, "b", at(2, 4), 7), "", 7},
		{"of the old primary", operation(second, "c", at(1, 9), 8), "late: incarnation 1", 7},
	} {
		o := made.Adapter.Call(t.Context(), step.req)
		want, found := tools.Succeeded, tools.Succeeded
		if step.late != "" {
			want, found = tools.Rejected, tools.Absent
		}
		if o.Kind != want || !strings.Contains(string(o.Result), step.late) {
			t.Errorf("%s: %s (%s) %s, want %s %q", step.name, o.Kind, o.Detail, o.Result, want, step.late)
		}
		if q := asked.Query(t.Context(), step.req); q.Kind != found {
			t.Errorf("%s: asked: %s (%s)", step.name, q.Kind, q.Detail)
		}
		if n := r.number(`SELECT cpus FROM vms`); n != step.cpus {
			t.Errorf("%s: the machine has %d CPUs, want %d", step.name, n, step.cpus)
		}
	}
}

// Several processes send the same operations, each in a different order.
func TestConcurrentSendersApplyInFenceOrder(t *testing.T) {
	r := newReceiver(t)
	var all []tools.Request
	for epoch := range protocol.Epoch(6) {
		for i := range 4 {
			all = append(all, operation(first, fmt.Sprintf("e%d-%d", epoch+1, i), at(1, epoch+1), 1+len(all)))
		}
	}
	const senders = 6
	said := make([]map[protocol.OperationID]tools.Outcome, senders)
	var wait sync.WaitGroup
	for s := range senders {
		made, order := r.sender(), rand.New(rand.NewPCG(1, uint64(s))).Perm(len(all))
		said[s] = map[protocol.OperationID]tools.Outcome{}
		wait.Go(func() {
			for _, i := range order {
				said[s][all[i].OperationID] = made.Adapter.Call(t.Context(), all[i])
			}
		})
	}
	wait.Wait()

	succeeded, rejected := 0, 0
	for _, req := range all {
		changes := r.number(`SELECT count(*) FROM vm_changes WHERE operation_id = $1`, string(req.OperationID))
		want := tools.Rejected
		if changes == 1 {
			want = tools.Succeeded
		}
		if n := r.number(`SELECT count(*) FROM leasehold_effects WHERE operation_id = $1`, string(req.OperationID)); n != changes {
			t.Errorf("%s: %d changes, %d records", req.OperationID, changes, n)
		}
		for s := range said {
			if o := said[s][req.OperationID]; o.Kind != want {
				t.Errorf("%s: sender %d was told %s (%s), and there are %d changes", req.OperationID, s, o.Kind, o.Detail, changes)
			}
		}
		succeeded += changes
		rejected += 1 - changes
	}
	t.Logf("%d operations were carried out, %d were late", succeeded, rejected)
	if succeeded == 0 || rejected == 0 {
		t.Error("nothing met")
	}
	if n := r.number(`SELECT count(*) FROM (SELECT epoch < lag(epoch) OVER (ORDER BY change) AS back FROM vm_changes) c WHERE back`); n != 0 {
		t.Errorf("the changes went back in epoch %d times", n)
	}
	if n := r.number(`SELECT count(*) FROM vms JOIN (SELECT cpus FROM vm_changes ORDER BY change DESC LIMIT 1) l USING (cpus)`); n != 1 {
		t.Error("the machine is not what the last change made of it")
	}
}

// The fence check must see what was committed while the sender waited for the lock.
func TestSenderBlockedByNewerOneIsRejected(t *testing.T) {
	r := newReceiver(t)
	made := r.sender()
	if o := made.Adapter.Call(t.Context(), operation(first, "a", at(1, 1), 2)); o.Kind != tools.Succeeded {
		t.Fatalf("%s (%s)", o.Kind, o.Detail)
	}
	newer, err := r.Begin(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := newer.Exec(t.Context(), `SELECT advance_high_water('vm web', 1, $1, 5)`, first.String()); err != nil {
		t.Fatal(err)
	}
	told := make(chan tools.Outcome, 1)
	go func() { told <- made.Adapter.Call(t.Context(), operation(first, "b", at(1, 3), 3)) }()
	outside := r.db.Conn(t, "")
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for end, waits := time.After(5*time.Second), 0; waits == 0; {
		select {
		case <-tick.C:
		case <-end:
			t.Fatal("the sender never waited")
		}
		if err := outside.QueryRow(t.Context(), `SELECT count(*) FROM pg_stat_activity WHERE datname = current_database()
			AND application_name = 'leasehold vms.resize' AND wait_event_type = 'Lock'`).Scan(&waits); err != nil {
			t.Fatal(err)
		}
	}
	if err := newer.Commit(t.Context()); err != nil {
		t.Fatal(err)
	}
	if o := <-told; o.Kind != tools.Rejected {
		t.Errorf("%s (%s)", o.Kind, o.Detail)
	}
}

// The fences come from the real ledger. A run has two successive owners, and a frozen dispatcher
// delivers the first owner's operation last.
func TestFrozenDispatcherWithStaleFenceIsRejected(t *testing.T) {
	r := newReceiver(t)
	made := r.sender()
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	open := func(role string) *store.Store {
		s, err := store.Open(ctx, store.Config{DSN: r.db.DSN(role), AppName: "test " + role})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(s.Close)
		return s
	}
	worker, dispatcher := open("worker"), open("dispatcher")
	created, err := open("operator").CreateTasks(ctx, store.Actor{Name: "test"}, []store.NewTask{
		{TaskID: "t", Workflow: "wf", Input: json.RawMessage(`{}`), Tenant: "acme"},
	})
	if err != nil || created[0].Err != nil {
		t.Fatal(err, created)
	}
	run := created[0].RunID
	caps, err := json.Marshal(made.Capabilities)
	if err != nil {
		t.Fatal(err)
	}
	// Each owner plans one resize, which a dispatcher claims.
	owner := func(step string, cpus int) (tools.Request, store.ClaimedOperation) {
		t.Helper()
		a, err := worker.AcquireLease(ctx, run, protocol.NewOwner(), time.Minute, "test")
		if err != nil {
			t.Fatal(err)
		}
		req := operation(run, step, protocol.Fence{}, cpus)
		w := worker.Commit(ctx, store.Write{
			Lease: a.Lease, Expected: a.Revision, Call: protocol.NewCallID(), Kind: store.WritePlan, TTL: time.Minute,
			StepID: req.StepID, Operations: []store.NewOperation{{
				ID: req.OperationID, StepID: req.StepID, EffectVersion: 1, Tool: req.Tool, Digest: req.Digest,
				Body: req.Body, Capabilities: caps,
			}},
		})
		if w.Err != nil {
			t.Fatal(w.Err)
		}
		if err := worker.ReleaseLease(ctx, a.Lease); err != nil {
			t.Fatal(err)
		}
		claims, err := dispatcher.ClaimOperations(ctx, store.ClaimRequest{
			Owner: protocol.NewOwner(), Slots: map[string]int{"vms.resize": 1}, TTL: time.Minute,
		})
		if err != nil || len(claims) != 1 {
			t.Fatalf("claims %v, %v", claims, err)
		}
		req.Fence = claims[0].Fence
		return req, claims[0]
	}
	older, claim := owner("a", 2)
	newer, _ := owner("b", 3)
	if o := made.Adapter.Call(ctx, newer); o.Kind != tools.Succeeded {
		t.Fatalf("%s (%s)", o.Kind, o.Detail)
	}
	o := made.Adapter.Call(ctx, older)
	if o.Kind != tools.Rejected || r.number(`SELECT cpus FROM vms`) != 3 {
		t.Fatalf("%s (%s), the machine has %d CPUs", o.Kind, o.Detail, r.number(`SELECT cpus FROM vms`))
	}
	done, err := dispatcher.CompleteOperations(ctx, []store.OperationResult{{
		Claim: claim.Claim, Call: protocol.NewCallID(), Digest: claim.Digest, Status: protocol.OperationFailedFinal,
		Result: o.Result, Basis: string(o.Kind),
	}})
	if err != nil || done[0].Err != nil {
		t.Errorf("the refusal could not be written: %v, %v", done, err)
	}
}

func TestReceiverMatchesDocs(t *testing.T) {
	docs := doctest.Read(t, "../../docs/reference/tools/sql.md", "../../docs/guides/fencing.md")
	schema, err := os.ReadFile("receiver.sql")
	if err != nil {
		t.Fatal(err)
	}
	blocks := doctest.Blocks(docs, "sql")
	for _, block := range blocks {
		if !strings.Contains(string(schema), block) {
			t.Errorf("receiver.sql lacks\n%s", block)
		}
	}
	if len(blocks) != 2 {
		t.Errorf("%d blocks of SQL in the docs", len(blocks))
	}
}
