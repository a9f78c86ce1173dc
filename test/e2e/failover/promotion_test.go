//go:build release

package failover_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/failover/contract"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"

	"github.com/leasehold/leasehold/test/lab"
)

// A lagging standby is promoted, and the processes find it through their two-host DSN. Nothing is
// sent until an operator acknowledges the failover, and no operation whose rows were lost has a
// second effect.
func TestLossyPromotionStopsDispatchUntilAcknowledged(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	primary := s.primary()
	standby := s.on(s.db.Standby(t))
	both := multiHost{primary, standby}
	w := lab.NewWorld(t, both, &programs)
	f := lab.NewTool(t)
	f.Change(func(f *lab.Tool) { f.Dedup = true })
	w.AddTool("key", f, tools.ClassIdempotencyKey, nil)
	once := lab.NewTool(t)
	w.AddTool("once", once, tools.ClassNone, nil)
	w.Override(map[string]string{"contract.witness_file": s.file, "contract.interval": "100ms", "database.connect_timeout": "10s"})
	worker, dispatcher, reconciler := w.Start("worker").Ready(), w.Start("dispatcher").Ready(), w.Start("reconciler").Ready()

	s.awaitBeats(2)
	standby.StopReplication()
	var runs []protocol.RunID
	for range 5 {
		runs = append(runs, w.SubmitAll(store.NewTask{Input: lab.Chain("key", 3)}, store.NewTask{Input: lab.Chain("once", 3)})...)
	}
	w.Until("the primary has sent what the standby does not know", func() bool { return len(once.All()) >= 15 && len(f.All()) >= 15 })
	s.awaitBeats(2)
	if err := primary.Cluster.Crash(t.Context()); err != nil {
		t.Fatal(err)
	}
	standby.Promote()
	for _, p := range []*lab.Process{worker, dispatcher, reconciler} {
		s.until(p.Name+" has seen another server", func() bool { return p.Metric(`leasehold_contract_broken{reason="identity"}`) == 1 })
		// The probe caches its result for a second.
		s.until(p.Name+" is not ready", func() bool { code, _ := p.Get("/readyz"); return code == 503 })
	}
	after := lab.NewWorld(t, standby, &programs)
	if _, err := s.task(after.Operator, "too-early"); !errors.Is(err, protocol.ErrGateClosed) {
		t.Errorf("a write before the acknowledgement: %v", err)
	}
	st, code := s.status(after, standby)
	if code != 4 || st.Loss == nil || st.Loss.Verdict != contract.LossCertain || st.Loss.Beats == 0 || st.Loss.Bytes == 0 {
		t.Errorf("status %d: %+v %+v", code, st.Broken, st.Loss)
	}
	for _, args := range [][]string{{}, {"--fenced"}} {
		if a := s.command(after, standby, append([]string{"failover", "acknowledge"}, args...)...); a.Code != 2 {
			t.Errorf("acknowledge %v: %+v", args, a)
		}
	}
	if a := s.command(after, standby, "failover", "open", "--reason", "try"); a.Code != 4 {
		t.Errorf("open: %+v", a)
	}
	a := s.command(after, standby, "failover", "acknowledge", "--fenced", "--reason", "the primary is gone")
	if a.Code != 0 {
		t.Fatalf("acknowledge: %+v", a)
	}
	if a := s.command(after, standby, "failover", "acknowledge", "--fenced", "--reason", "again"); a.Code != 4 {
		t.Errorf("acknowledged twice: %+v", a)
	}
	if st, code := s.status(after, standby); code != 0 || st.Database.Incarnation != 2 {
		t.Errorf("status %d: %+v", code, st)
	}
	dispatcher.Ready()
	// After the acknowledgement, new tasks run again.
	again := after.SubmitAll(store.NewTask{TaskID: "again", Input: lab.Chain("key", 3)})
	after.UntilRun(again[0], protocol.RunSucceeded)
	if n := after.Number(`SELECT count(*) FROM leasehold.agent_runs`); n >= int64(len(runs)) {
		t.Errorf("nothing was lost: %d runs", n)
	}
	if d := append(f.Duplicates(), once.Duplicates()...); len(d) != 0 {
		t.Errorf("done twice: %v", d)
	}
}

// A run whose newest steps were lost executes them again, with the same operation ids.
func TestLossyPromotionHoldsOperationsOfNonIdempotentTools(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	primary, standby := s.primary(), s.on(s.db.Standby(t))
	stop := s.startKeeper(primary, nil)
	w := lab.NewWorld(t, primary, &programs)
	run := w.Submit(store.NewTask{TaskID: "live", Workflow: "unserved"})
	old := w.AcquireRun(w.Open("worker", nil), run, waitLimit)
	capabilities := map[string]tools.Capabilities{"none": {Class: tools.ClassNone}, "ask": lab.Queryable(), "key": lab.Keyed()}
	// These operations are prepared on both servers. Only the old primary sees a claim.
	for tool, c := range capabilities {
		old.Plan(tool, c, tool+"-early")
	}
	s.until("the standby has the plan", func() bool {
		return standby.SQL(`SELECT count(*) FROM leasehold.tool_operations`) == "3"
	})
	standby.StopReplication()
	worker := w.Open("worker", nil)
	for range 3 { // epochs that only the old primary has
		if err := worker.ReleaseLease(t.Context(), old.Lease); err != nil {
			t.Fatal(err)
		}
		old = w.AcquireRun(worker, run, waitLimit)
	}
	old.Plan("none", capabilities["none"], "late")
	sent := w.Claim(w.Open("dispatcher", nil), "none", 5, waitLimit)
	s.until("the witness has heard of those terms", func() bool { return witnessBeat(t, s).TopEpoch >= old.Lease.Epoch })
	stop()
	standby.Promote()

	after := lab.NewWorld(t, standby, &programs)
	if a := s.command(after, standby, "failover", "acknowledge", "--fenced", "--reason", "drill"); a.Code != 0 {
		t.Fatalf("acknowledge: %+v", a)
	}
	if r := old.Write(store.WriteCheckpoint, nil); r.Err != nil {
		t.Errorf("the old primary was not there any more, so the test proves nothing: %v", r.Err)
	}
	// The new primary refuses the old owner's lease.
	if r := after.WithLease(after.Open("worker", nil), old.Lease, old.Revision, waitLimit).Write(store.WriteCheckpoint, nil); !errors.Is(r.Err, protocol.ErrLeaseLost) {
		t.Errorf("a write under a lease of the life before: %v", r.Err)
	}
	next := after.AcquireRun(after.Open("worker", nil), run, waitLimit)
	if next.Lease.Epoch <= old.Lease.Epoch {
		t.Errorf("epoch %d after %d: not raised", next.Lease.Epoch, old.Lease.Epoch)
	}
	ids := next.Plan("none", capabilities["none"], "late")
	if len(sent) != 2 || (sent[0].Claim.OperationID != ids[0] && sent[1].Claim.OperationID != ids[0]) {
		t.Fatalf("sent on the old primary: %v", sent)
	}
	dispatcher := after.Open("dispatcher", nil)
	for _, tool := range []string{"none", "ask"} {
		if got := after.Claim(dispatcher, tool, 5, waitLimit); len(got) != 0 {
			t.Errorf("%s may be sent: %v", tool, got)
		}
	}
	// A release leaves out a task with a call in flight, so each call gets its response.
	send := func(tool string) []store.ClaimedOperation {
		after.FindNothing(tool)
		claimed := after.Claim(dispatcher, tool, 5, waitLimit)
		for _, c := range claimed {
			if _, err := dispatcher.CompleteOperations(t.Context(), []store.OperationResult{lab.Success(c)}); err != nil {
				t.Fatal(err)
			}
		}
		return claimed
	}
	if got := send("key"); len(got) != 1 {
		t.Errorf("what a tool recognises is held, too: %v", got)
	}
	if a := s.command(after, standby, "operation", "list", "--needs-approval"); a.Code != 0 || len(lines(a.Out)) != 3 {
		t.Errorf("held: %+v", a)
	}
	if a := s.command(after, standby, "failover", "release", "--tool", "ask", "--reason", "compared"); a.Code != 0 {
		t.Errorf("release: %+v", a)
	}
	if got := send("ask"); len(got) != 1 {
		t.Errorf("released, and not sent: %v", got)
	}
	if a := s.command(after, standby, "failover", "release", "--all", "--reason", "compared"); a.Code != 0 {
		t.Errorf("release: %+v", a)
	}
	if got := after.Claim(dispatcher, "none", 5, waitLimit); len(got) != 2 {
		t.Errorf("released, and not sent: %v", got)
	}
	next.Plan("none", capabilities["none"], "afterwards")
	if got := after.Claim(dispatcher, "none", 5, waitLimit); len(got) != 1 {
		t.Errorf("all was released, and what is planned is held: %v", got)
	}
	if a := s.command(after, standby, "doctor", "--ledger"); a.Code != 0 {
		t.Errorf("doctor: %+v", a)
	}
}

// Synchronous replication loses no acknowledged write, so a policy may reopen the gate. It needs
// proof that the old primary is fenced.
func TestPolicyReopensSynchronousPromotionAfterFencing(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	primary, standby := s.primary(), s.on(s.db.Standby(t))
	s.primary().RequireStandby()
	synchronous := func(c *contract.Config) { c.Durability = store.DurabilitySynchronous }
	stop := s.startKeeper(primary, synchronous)
	s.awaitBeats(2)
	operator := s.open(primary, "operator")
	var acknowledged []string
	for i := range 20 {
		id := fmt.Sprint("task-", i)
		if _, err := s.task(operator, id); err != nil {
			t.Fatal(err)
		}
		acknowledged = append(acknowledged, id)
	}
	stop()
	if err := primary.Cluster.Crash(t.Context()); err != nil {
		t.Fatal(err)
	}
	standby.Promote()
	// The new primary has no standby, and is not configured to wait for one.
	after := s.open(standby, "operator")

	// Without a policy, the gate stays closed.
	stop = s.startKeeper(standby, synchronous)
	if c, err := after.Contract(t.Context()); err != nil || contract.Missing(c, witnessBeat(t, s)).Verdict != contract.LossNone {
		t.Errorf("%v: %+v", err, contract.Missing(c, witnessBeat(t, s)))
	}
	stop()

	fenced := filepath.Join(t.TempDir(), "fenced")
	asked := make(chan struct{}, 1000)
	s.startKeeper(standby, func(c *contract.Config) {
		synchronous(c)
		c.ReopenLossless = true
		c.Fenced = func(context.Context) error {
			asked <- struct{}{}
			_, err := os.Stat(fenced)
			return err
		}
	})
	// A second reconciler's fence check finishes after the first has reopened the gate.
	late, begun := make(chan struct{}), make(chan struct{})
	stopLate := s.startKeeper(standby, func(c *contract.Config) {
		synchronous(c)
		c.ReopenLossless = true
		c.Fenced = func(ctx context.Context) error {
			close(begun)
			select {
			case <-late:
			case <-ctx.Done():
			}
			return nil
		}
	})
	<-begun
	for range 3 {
		<-asked
	}
	if c, err := after.Contract(t.Context()); err != nil || c.Incarnation != 1 || c.Difference == "" {
		t.Errorf("reopened without a proof: %v %+v", err, c)
	}
	if err := os.WriteFile(fenced, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	s.until("it is reopened", func() bool {
		c, err := after.Contract(t.Context())
		return err == nil && c.Incarnation == 2 && c.Difference == "" && c.State == "open"
	})
	close(late)
	stopLate()
	if at := witnessBeat(t, s).Incarnation; at != 2 {
		t.Errorf("the witness is at incarnation %d: the ledger that was reopened is an old one to everybody", at)
	}
	for _, id := range acknowledged {
		if n := standby.SQL(`SELECT count(*) FROM leasehold.agent_tasks WHERE task_id = '` + id + `'`); n != "1" {
			t.Errorf("%s was acknowledged and is gone", id)
		}
	}
	// Nothing was lost, so no task is held.
	if got := standby.SQL(`SELECT count(*) FROM leasehold.failover_tasks`); got != "0" {
		t.Errorf("%s tasks are held, and nothing was lost", got)
	}
}

func witnessBeat(t *testing.T, s *site) store.Beat {
	t.Helper()
	b, err := s.witness.Read()
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func lines(text string) []string { return strings.Split(strings.TrimSpace(text), "\n") }
