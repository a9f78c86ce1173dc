//go:build release

package fieldcases_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"

	"github.com/leasehold/leasehold/test/lab"
)

// riverqueue/river#1302 (report, 2026-07-10; fixed by #1373): a maintenance pass read a batch of
// stuck jobs, and later updated them by id alone. That reset jobs which had been completed or
// claimed again in between.
//
// A reconciler sweeps while a session S has an uncommitted change to one of the candidates. S
// commits after the other candidates were swept, so the sweep has already read or skipped its row.

// sweepFixture has five operations whose claims are about to expire.
type sweepFixture struct {
	*world

	tool   *lab.Tool
	claims []store.ClaimedOperation
}

func newSweepFixture(t *testing.T) *sweepFixture {
	t.Helper()
	s := &sweepFixture{world: newWorld(t), tool: lab.NewTool(t)}
	s.AddTool("pay", s.tool, tools.ClassOperationQuery, nil)
	worker, dispatcher := s.Open("worker", nil), s.Open("dispatcher", nil)
	h := s.AcquireRun(worker, s.Submit(store.NewTask{Workflow: "unserved"}), time.Minute)
	h.Plan("pay", lab.Queryable(), "a", "b", "c", "d", "e")
	s.claims = s.Claim(dispatcher, "pay", 5, time.Second)
	if len(s.claims) != 5 {
		t.Fatalf("claimed %d", len(s.claims))
	}
	return s
}

// expired returns the number of claims that sweeps have expired.
func (s *sweepFixture) expired() int64 {
	return s.Number(`SELECT count(*) FROM leasehold.operation_journal WHERE kind = 'expire'`)
}

// anotherSweep waits until a new sweep has run.
func (s *sweepFixture) anotherSweep() {
	s.t.Helper()
	worker, dispatcher := s.Open("worker", nil), s.Open("dispatcher", nil)
	h := s.AcquireRun(worker, s.Submit(store.NewTask{Workflow: "unserved"}), time.Minute)
	op := h.Plan("pay", lab.Queryable(), "sentinel")[0]
	s.Claim(dispatcher, "pay", 1, time.Millisecond)
	s.UntilOp(op, protocol.OperationUnknown)
}

// sweep starts a reconciler. Its watchdog is slowed down, so that it does not terminate S for being
// idle in a transaction.
func (w *world) sweep() {
	w.t.Helper()
	w.Start("reconciler", lab.Set("reconciler.watchdog_after", "1m"))
}

// snapshot selects an operation's row without the reconciler's scheduling columns.
const snapshot = `SELECT (to_jsonb(o) - 'rounds' - 'next_attempt_at')::text
	FROM leasehold.tool_operations o WHERE operation_id = $1`

func TestSweepSkipsConcurrentlyReclaimedOperation(t *testing.T) {
	t.Parallel()
	s := newSweepFixture(t)
	x := s.claims[0].Claim.OperationID
	fresh := protocol.NewOwner().String()

	// The protocol never claims an operation twice. S bypasses the functions and triggers, to test
	// the sweep by itself.
	release := s.Hold(`WITH quiet AS (SELECT set_config('session_replication_role', 'replica', true))
		UPDATE leasehold.tool_operations SET revision = revision + 1, dispatch_owner = $2,
			dispatch_until = clock_timestamp() + interval '1 hour' FROM quiet WHERE operation_id = $1`, string(x), fresh)
	s.sweep()
	s.Until("the other four are unknown", func() bool { return s.expired() == 4 })
	release()
	before := s.Text(snapshot, string(x))
	s.anotherSweep()

	if row := s.Op(x); row.Status != "dispatching" || row.Owner != fresh || row.Revision != int64(s.claims[0].Claim.Revision)+1 {
		t.Errorf("operation: %+v", row)
	}
	if after := s.Text(snapshot, string(x)); after != before {
		t.Errorf("the freshly claimed operation has changed:\n%s\n%s", before, after)
	}
	if n := s.tool.Queries(x); n != 0 {
		t.Errorf("it was looked up %d times", n)
	}
}

func TestSweepDoesNotRequeueConcurrentlyTakenOverRun(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	worker := w.Open("worker", nil)
	var runs []protocol.RunID
	for range 5 {
		h := w.AcquireRun(worker, w.Submit(store.NewTask{Workflow: "unserved"}), 200*time.Millisecond)
		runs = append(runs, h.Lease.RunID)
	}
	w.Until("the leases have expired", func() bool {
		return w.Number(`SELECT count(*) FROM leasehold.worker_leases WHERE expires_at > clock_timestamp()`) == 0
	})
	// S takes over the first run and does not commit yet.
	tx := w.Begin("worker")
	var (
		outcome string
		epoch   int64
		owner   = protocol.NewOwner().String()
	)
	if err := tx.QueryRow(w.Ctx, `SELECT outcome, epoch FROM leasehold.acquire_lease($1, $2, 3600000, 'S', 100, 6)`,
		runs[0].String(), owner).Scan(&outcome, &epoch); err != nil || outcome != "ok" {
		t.Fatalf("S takes the run over: %q %v", outcome, err)
	}
	w.sweep()
	queued := func() int64 { return w.Number(`SELECT count(*) FROM leasehold.run_queue`) }
	w.Until("the other four are queued", func() bool { return queued() == 4 })
	if err := tx.Commit(w.Ctx); err != nil {
		t.Fatal(err)
	}
	// A sixth run shows when another sweep has run.
	w.AcquireRun(worker, w.Submit(store.NewTask{Workflow: "unserved"}), time.Millisecond)
	w.Until("another sweep", func() bool { return queued() == 5 })
	if r := w.Run(runs[0]); r.Queued || r.Epoch != epoch || r.Owner != owner {
		t.Errorf("run: %+v, want epoch %d of %s", r, epoch, owner)
	}
}
