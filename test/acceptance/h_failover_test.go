//go:build suite

package acceptance_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// highWater measures the progress of the ledger and the remote.
type highWater struct {
	terms   int64 // leases granted, over all runs
	journal int64 // accepted writes of runs
	ledger  int64 // transitions of operations
	effects int   // at the remote
}

func (h highWater) String() string {
	return fmt.Sprintf("terms %d, run journal %d, ledger %d, remote effects %d", h.terms, h.journal, h.ledger, h.effects)
}

func measure(w *lab.World, f *lab.Tool) highWater {
	h := highWater{
		terms:   w.Number(`SELECT count(*) FROM leasehold.lease_journal`),
		journal: w.Number(`SELECT count(*) FROM leasehold.run_journal`),
		ledger:  w.Number(`SELECT count(*) FROM leasehold.operation_journal WHERE entry = 0`),
	}
	for _, id := range f.Operations() {
		h.effects += f.Effects(id)
	}
	return h
}

// transitions returns the set of all accepted transitions.
func transitions(t *testing.T, w *lab.World) map[string]bool {
	t.Helper()
	rows, err := w.Probe.Query(w.Ctx, `
		SELECT 'run ' || run_id || ' ' || revision || ' ' || kind || ' ' || coalesce(call_id::text, '') FROM leasehold.run_journal
		UNION ALL
		SELECT 'operation ' || operation_id || ' ' || revision || ' ' || kind || ' ' || coalesce(owner, '')
		FROM leasehold.operation_journal WHERE entry = 0
		UNION ALL
		SELECT 'term ' || run_id || ' ' || epoch || ' ' || owner FROM leasehold.lease_journal`)
	if err != nil {
		t.Fatal(err)
	}
	list, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]bool{}
	for _, one := range list {
		out[one] = true
	}
	return out
}

// failover is a primary under load, and its standby. A proxy redirects the processes to the standby
// after its promotion.
type failover struct {
	primary, standby labtest.Server
	net              *lab.Proxy
	w                *lab.World // on the primary, through net
	f                *lab.Tool
	runs             []protocol.RunID
}

// remoteLatency makes the load last through the failover.
const remoteLatency = 150 * time.Millisecond

func newFailover(t *testing.T) failover {
	t.Helper()
	db := pgtest.NewPrivate(t, pgtest.Replicated())
	primary, standby := labtest.NewServer(t, db, db.Cluster), labtest.NewServer(t, db, db.Standby(t))
	net := lab.NewProxy(t, db.DSN("worker"))
	w := lab.NewWorld(t, net.Wrap(db), &programs)
	s := failover{primary: primary, standby: standby, net: net, w: w, f: lab.NewTool(t)}
	s.f.Change(func(f *lab.Tool) {
		f.Dedup = true
		f.Arrived = func(a *lab.Arrival) { a.Delay(remoteLatency) }
	})
	w.AddTool("key", s.f, tools.ClassIdempotencyKey, nil)
	w.AddTool("name", s.f, tools.ClassDeterministicID, nil)
	return s
}

// load submits runs that are long enough to outlast the primary, and starts the processes.
func (s *failover) load() {
	s.w.T.Helper()
	var list []store.NewTask
	for i := range 20 {
		tool := []string{"key", "name"}[i%2]
		list = append(list, store.NewTask{Input: lab.Chain(tool, 15)})
	}
	s.runs = s.w.SubmitAll(list...)
	s.w.Start("worker")
	s.w.Start("dispatcher")
	s.w.Start("reconciler")
	s.w.Until("the load is under way", func() bool { return len(s.f.All()) >= 20 })
}

// fail crashes the primary and promotes the standby. It returns a world on the new primary.
func (s *failover) fail(t *testing.T) *lab.World {
	t.Helper()
	s.net.BlackHole()
	if err := s.primary.Cluster.Crash(t.Context()); err != nil {
		t.Fatalf("crash the primary: %v", err)
	}
	s.standby.Promote()
	after := lab.NewWorld(t, s.standby, &programs)
	s.net.Redirect(s.standby.DSN("superuser"))
	s.net.Reset(nil)
	return after
}

// acknowledge acknowledges the failover as an operator would. The new primary refuses writes until
// then.
func (s *failover) acknowledge(after *lab.World) {
	s.w.T.Helper()
	_, err := after.Operator.AcknowledgeFailover(after.Ctx, store.Acknowledgement{
		Seen: 1, Next: 2, Lost: true, By: store.Actor{Name: "test", Reason: "the primary has crashed"},
	})
	if err != nil {
		s.w.T.Fatal(err)
	}
}

// checkLedgers waits until every run has succeeded, and compares the ledger with the service's.
func (s *failover) checkLedgers(t *testing.T, after *lab.World) {
	t.Helper()
	for _, run := range s.runs {
		after.UntilRun(run, protocol.RunSucceeded)
	}
	if d := s.f.Duplicates(); len(d) != 0 {
		t.Errorf("%d effects are there twice: %v", len(d), d)
	}
	for _, id := range s.f.Operations() {
		if op := after.Op(id); op.Status != "succeeded" {
			t.Errorf("the remote has an effect of %s, and the ledger has %q", id, op.Status)
		}
	}
	if n := after.Number(`SELECT count(*) FROM leasehold.tool_operations`); n != int64(len(s.f.Operations())) {
		t.Errorf("%d operations in the ledger, %d at the remote", n, len(s.f.Operations()))
	}
}

// Experiment H: a failover under synchronous replication loses no acknowledged transition. Under
// asynchronous replication it loses the newest ones. Runs then repeat those steps with the same
// operation ids, so a tool that deduplicates has no second effect, and the ledgers agree in the
// end. Other tools have no such guarantee; see docs/guarantees.md.
func TestH_SynchronousFailoverLosesNoAcknowledgedWrite(t *testing.T) {
	t.Parallel()
	e := experiment(t, "H", "crash of the primary under load, promotion of a synchronous standby",
		"no acknowledged transition lost, no duplicate effect, every run succeeds")
	s := newFailover(t)
	s.primary.RequireStandby()
	// This client records the last revision that was acknowledged to it.
	own := s.w.Submit(store.NewTask{Workflow: "unserved"})
	h := s.w.AcquireRun(s.w.Open("worker", nil), own, time.Minute)
	s.load()
	var (
		work  sync.WaitGroup
		stop  = make(chan struct{})
		acked protocol.Revision
	)
	work.Go(func() {
		// The lease is valid on the new primary too, so the client may see no error.
		for {
			select {
			case <-stop:
				return
			default:
			}
			r := h.Write(store.WriteCheckpoint, nil)
			if r.Err != nil {
				return // this write is not acknowledged
			}
			acked = r.Revision
		}
	})
	s.w.Until("the client has acknowledged writes", func() bool { return s.w.Run(own).Revision > 50 })
	before, known := measure(s.w, s.f), transitions(t, s.w)
	sent := s.f.All()
	after := s.fail(t)
	s.net.Restore()
	close(stop)
	work.Wait()
	atPromotion := measure(after, s.f)

	if got := after.Run(own).Revision; got < int64(acked) || acked == 0 {
		t.Errorf("revision %d was acknowledged, but the new primary has %d", acked, got)
	}
	have := transitions(t, after)
	lost := 0
	for one := range known {
		if !have[one] {
			lost++
		}
	}
	if lost != 0 {
		t.Errorf("%d transitions that could be read on the primary are lost", lost)
	}
	// A request is sent only after its claim was acknowledged, so the claim must have survived.
	for _, a := range sent {
		if after.Number(`SELECT count(*) FROM leasehold.operation_journal WHERE operation_id = $1 AND kind = 'claim'`, string(a.Op)) == 0 {
			t.Errorf("%s was sent and its claim is lost", a.Op)
		}
	}
	s.acknowledge(after)
	s.checkLedgers(t, after)
	e.observe("before", before)
	e.observe("at promotion", atPromotion)
	e.observe("at the end", measure(after, s.f))
	e.observe("acknowledged transitions lost", lost)
	e.observe("duplicates", len(s.f.Duplicates()))
}

func TestH_AsynchronousFailoverRecoversWithoutDuplicates(t *testing.T) {
	t.Parallel()
	e := experiment(t, "H", "crash of the primary under load, promotion of an asynchronous standby that lags",
		"the loss is found; same operation ids, no duplicate at keyed tools; every run succeeds")
	s := newFailover(t)
	s.load()
	s.standby.StopReplication()
	cut := len(s.f.All())
	s.w.Until("the primary has gone ahead of the standby", func() bool { return len(s.f.All()) >= cut+30 })
	before, known := measure(s.w, s.f), transitions(t, s.w)
	after := s.fail(t)
	atPromotion, have := measure(after, s.f), transitions(t, after)
	lost := 0
	for one := range known {
		if !have[one] {
			lost++
		}
	}
	// Count the effects whose success the new primary has not recorded.
	unrecorded := 0
	for _, id := range s.f.Operations() {
		if s.f.Effects(id) > 0 && after.Op(id).Status != "succeeded" {
			unrecorded++
		}
	}
	if lost == 0 || unrecorded == 0 {
		t.Errorf("nothing was lost (%d transitions, %d effects without record): the experiment says nothing", lost, unrecorded)
	}
	s.net.Restore()
	s.acknowledge(after)
	s.checkLedgers(t, after)
	repeated := 0
	for _, id := range s.f.Operations() {
		if s.f.Arrivals(id) > 1 {
			repeated++
		}
	}
	e.observe("before", before)
	e.observe("at promotion", atPromotion)
	e.observe("at the end", measure(after, s.f))
	e.observe("acknowledged transitions lost", lost)
	e.observe("effects without record, all found", unrecorded)
	e.observe("operations sent again", repeated)
	e.observe("duplicates", len(s.f.Duplicates()))
}
