//go:build release

package fieldcases_test

import (
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"

	"github.com/leasehold/leasehold/test/lab"
)

// Krzysztof318/MailFathom#1989 (audit, 2026-09-13): expiry was compared with the replica's own
// time, so a replica whose clock was ahead treated a live claim as expired and repeated the job.
// wildanniam/koderea#102 (report, 2026-08-31): with the clock behind, "available now" violated a
// check against the database's time. etcd-io/etcd#12291 (report, 2020-09-13): setting the wall
// clock broke running TTLs.
//
// The tests set the wall clock of pod A (a worker, a dispatcher and a reconciler). Pod B uses the
// real time. They do not cover a jump of the database clock, or a suspended machine.

// clockFixture has an adjustable clock and a tool that responds slowly.
type clockFixture struct {
	*world

	tool   *lab.Tool
	clock  *lab.WallClock
	leases lab.LeaseWatch
}

// responseDelay is longer than two leases.
const responseDelay = 2*(lab.LeaseTTL+lab.HeartbeatInterval) + time.Second

func newClockFixture(t *testing.T) *clockFixture {
	t.Helper()
	s := &clockFixture{world: newWorld(t), tool: lab.NewTool(t)}
	s.clock = lab.NewWallClock(s.World)
	s.AddTool("pay", s.tool, tools.ClassOperationQuery, func(cfg map[string]any) {
		cfg["timeout"], cfg["capabilities"].(map[string]any)["max_request"] = "60s", "60s"
	})
	s.tool.Change(func(f *lab.Tool) { f.Arrived = func(a *lab.Arrival) { a.Delay(responseDelay) } })
	s.leases = s.WatchLeases()
	return s
}

// pod starts a worker, a dispatcher and a reconciler.
func (s *clockFixture) pod(name string, options ...lab.Option) (worker *lab.Process) {
	s.t.Helper()
	s.startSenders(name, options...)
	return s.Start("worker", append(options, lab.Named(name+"-worker"))...)
}

// startSenders starts the dispatcher and the reconciler of a pod, with claims that outlast
// responseDelay.
func (s *clockFixture) startSenders(name string, options ...lab.Option) {
	s.t.Helper()
	options = append(slices.Clone(options),
		lab.Set("dispatcher.claim_ttl", "90s"), lab.Set("dispatcher.drain_timeout", "70s"),
		lab.Set("reconciler.claim_ttl", "90s"), lab.Set("reconciler.drain_timeout", "70s"))
	s.Start("dispatcher", append(options, lab.Named(name+"-dispatcher"))...)
	s.Start("reconciler", append(options, lab.Named(name+"-reconciler"))...)
}

// checkUndisturbed checks that a run has had one lease, and that no claim expired and no worker
// gave up.
func (s *clockFixture) checkUndisturbed(run protocol.RunID, workers ...*lab.Process) {
	s.t.Helper()
	if r := s.Run(run); r.Epoch != 1 || r.Status == "failed" || r.Attempts > 1 {
		s.t.Errorf("run: %+v", r)
	}
	if n := s.Number(`SELECT count(*) FROM leasehold.operation_journal WHERE kind = 'expire'`); n != 0 {
		s.t.Errorf("%d claims were taken for expired", n)
	}
	for _, w := range workers {
		for _, words := range []string{"execution cancelled", "lease renewal refused", "protected write refused", "execution abandoned"} {
			if n := w.Count(words); n != 0 {
				s.t.Errorf("%s: %d times %q", w.Name, n, words)
			}
		}
	}
}

func TestFastWallClockDoesNotExpireOthersLeases(t *testing.T) {
	t.Parallel()
	s := newClockFixture(t)
	b := s.pod("b", lab.Set("worker.queues", "b"))
	run := s.Submit(store.NewTask{Queue: "b", Input: lab.Plan(lab.Step{ID: "s", Tool: "pay"})})
	s.UntilOp(lab.OpID(run, "s"), protocol.OperationDispatching)
	s.clock.Ahead(10 * time.Minute)
	// A also serves B's queue, so it would take the run if it considered the lease expired.
	a := s.pod("a", lab.WithClock(s.clock), lab.Set("worker.queues", "a,b")).Ready()
	s.UntilRun(run, protocol.RunSucceeded)
	s.checkUndisturbed(run, a, b)
	if n := s.tool.Arrivals(lab.OpID(run, "s")); n != 1 {
		t.Errorf("%d arrivals", n)
	}
	// Check that A's clock is really ahead.
	if at := recordTime(t, a.Records("role started")[0]); time.Until(at) < 9*time.Minute {
		t.Errorf("by A's clock it started at %s", at)
	}

	// A executes runs with its clock ahead, and then behind. Every write must extend the lease by
	// the TTL on the database clock.
	s.tool.Change(func(f *lab.Tool) { f.Arrived = nil })
	s.UntilRun(s.Submit(store.NewTask{Queue: "a", Input: lab.Chain("pay", 3)}), protocol.RunSucceeded)
	s.clock.Ahead(-10 * time.Minute)
	behind := s.Submit(store.NewTask{Queue: "a", Input: lab.Chain("pay", 3)})
	s.UntilRun(behind, protocol.RunSucceeded)
	if n := s.leases.Outside(lab.LeaseTTL, time.Second); n != 0 || s.leases.Written() == 0 {
		t.Errorf("of %d leases %d were not for the TTL by the database's clock", s.leases.Written(), n)
	}
	// Operations that A planned with its clock behind are claimed without delay.
	if late := s.Text(`SELECT max(c.created_at - o.created_at)::text FROM leasehold.tool_operations o
		JOIN leasehold.operation_journal c USING (operation_id) WHERE o.run_id = $1 AND c.kind = 'claim'
		HAVING max(c.created_at - o.created_at) > interval '30 s' OR min(c.created_at - o.created_at) < interval '0'
		UNION ALL SELECT '' LIMIT 1`, behind.String()); late != "" {
		t.Errorf("an operation was claimed after %s", late)
	}
	for what, sql := range map[string]string{
		"claims not of 90 s":    `SELECT count(*) FROM leasehold.tool_operations WHERE last_send_until - first_send_at <> interval '90 s'`,
		"times ahead or behind": `SELECT count(*) FROM leasehold.run_journal WHERE abs(extract(epoch FROM created_at - clock_timestamp())) > 300`,
	} {
		if n := s.Number(sql); n != 0 {
			t.Errorf("%d %s", n, what)
		}
	}
}

func TestWallClockJumpNeitherEndsNorExtendsLease(t *testing.T) {
	t.Parallel()
	const lease, interval, busy = lab.LeaseTTL, lab.HeartbeatInterval, 5 * time.Second
	s := newClockFixture(t)
	net := lab.NewProxy(t, s.DB.DSN("worker"))
	s.startSenders("a", lab.WithClock(s.clock))
	a := s.Start("worker", lab.WithClock(s.clock), lab.Named("a-worker"), lab.Through(net.Through(s.DB.DSN("worker"))))
	run := s.Submit(store.NewTask{Input: lab.Plan(lab.Step{ID: "s", Tool: "pay"})})
	s.UntilOp(lab.OpID(run, "s"), protocol.OperationDispatching)
	for _, to := range []time.Duration{time.Hour, -time.Hour} {
		s.clock.Ahead(to)
		began := time.Now()
		s.Until("a whole lease has passed", func() bool { return time.Since(began) > lease+interval })
	}
	s.UntilRun(run, protocol.RunSucceeded)
	s.checkUndisturbed(run, a)
	if n := s.leases.Outside(lease, time.Second); n != 0 {
		t.Errorf("%d leases were not for %s by the database's clock", n, lease)
	}

	// Cut A off from the database and set its clock back. By that clock, its lease would last for
	// hours.
	s.clock.Ahead(0)
	second := s.Submit(store.NewTask{Input: lab.Plan(lab.Step{ID: "s", Tool: "pay"}, lab.Step{ID: "t", Tool: "pay", Needs: []string{"s"}})})
	s.UntilOp(lab.OpID(second, "s"), protocol.OperationDispatching)
	net.BlackHole()
	cut := time.Now()
	s.clock.Ahead(-3 * time.Hour)
	s.Until("A has given its execution up", func() bool { return a.Count("execution cancelled") > 0 })
	if took := time.Since(cut); took > lease+interval+busy {
		t.Errorf("A gave up %s after the cut", took)
	}
	s.Start("worker", lab.Named("b-worker"))
	s.UntilRun(second, protocol.RunSucceeded)
	if r := s.Run(second); r.Epoch != 2 {
		t.Errorf("the run ended in term %d", r.Epoch)
	}
	net.Restore()
	for _, step := range []string{"s", "t"} {
		if n := s.tool.Arrivals(lab.OpID(second, step)); n != 1 {
			t.Errorf("%s: %d arrivals", step, n)
		}
	}
}
