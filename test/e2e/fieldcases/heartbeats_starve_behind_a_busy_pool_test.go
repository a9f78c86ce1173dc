//go:build release

package fieldcases_test

import (
	"context"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"

	"github.com/leasehold/leasehold/test/lab"
)

// hatchet-dev/hatchet#1003 (fix, 2024-10-31: a small pool for heartbeats), spikonado/sprocket#140
// (incident, 2026-07-29) and sourcegraph/sourcegraph-public-snapshot#44685 (fix, 2022-11-21):
// healthy workers missed heartbeats while their pool was busy. In the other systems, a stall or a
// brief network failure made a worker abort all its jobs.

// heartbeatTTL is long enough for a busy machine, and short enough to expire if heartbeats wait for
// the pool.
const heartbeatTTL = 10 * time.Second

// heartbeatFixture is a worker with twenty runs. Each waits in a local step, and then calls a tool
// once.
type heartbeatFixture struct {
	*world

	pay  *lab.Tool
	live []protocol.RunID
	ends []func()
}

func newHeartbeatFixture(t *testing.T, w *world, options ...lab.Option) *heartbeatFixture {
	t.Helper()
	s := &heartbeatFixture{world: w, pay: lab.NewTool(t)}
	s.AddTool("pay", s.pay, tools.ClassOperationQuery, nil)
	// No dispatcher has this tool until the test starts one.
	s.AddTool("later", s.pay, tools.ClassOperationQuery, nil)
	s.Start("dispatcher", lab.OnlyTools("pay"), lab.LongLeases())
	s.Start("labworker", append([]lab.Option{
		lab.Set("worker.slots", "60"), lab.Set("worker.park_after", "2s"),
		lab.Set("worker.lease_ttl", heartbeatTTL.String()), lab.Set("worker.heartbeat_interval", "700ms"),
		lab.Set("worker.heartbeat_timeout", "600ms"),
	}, options...)...)
	for range 20 {
		run, end := s.submitLingering(store.NewTask{}, "pay")
		s.live, s.ends = append(s.live, run), append(s.ends, end)
	}
	s.untilOwned(20)
	return s
}

func (s *heartbeatFixture) untilOwned(n int64) {
	s.t.Helper()
	s.Until("all runs are live", func() bool {
		return s.Number(`SELECT count(*) FROM leasehold.worker_leases WHERE owner IS NOT NULL`) == n
	})
}

// watch polls for expired leases of the live runs. The returned function stops it, and returns how
// many it saw.
func (s *heartbeatFixture) watch() (lapsed func() int64) {
	s.t.Helper()
	ids := make([]string, len(s.live))
	for i, run := range s.live {
		ids[i] = run.String()
	}
	ctx, stop := context.WithCancel(s.Ctx)
	var (
		seen int64
		work sync.WaitGroup
	)
	work.Go(func() { seen = countLapsed(ctx, s.Probe, ids) })
	s.t.Cleanup(func() { stop(); work.Wait() })
	return func() int64 { stop(); work.Wait(); return seen }
}

func countLapsed(ctx context.Context, probe *pgxpool.Pool, ids []string) (seen int64) {
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		var n int64
		err := probe.QueryRow(ctx, `SELECT count(*) FROM leasehold.worker_leases
			WHERE run_id = ANY ($1::uuid[]) AND (owner IS NULL OR expires_at <= clock_timestamp())`, ids).Scan(&n)
		if err == nil {
			seen += n
		}
		select {
		case <-ctx.Done():
			return seen
		case <-tick.C:
		}
	}
}

// mostWaiting samples the worker's calls for three lease TTLs, and returns the most that waited for
// a lock at once.
func (s *heartbeatFixture) mostWaiting() (most int64) {
	s.t.Helper()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for over := time.After(3 * heartbeatTTL); ; {
		most = max(most, s.Number(`SELECT count(*) FROM pg_stat_activity WHERE datname = current_database()
			AND application_name ~ '^leasehold worker( [^ ]+)?$' AND wait_event_type = 'Lock'`))
		select {
		case <-over:
			return most
		case <-tick.C:
		}
	}
}

// finishLiveRuns lets the live runs finish, and checks that none lost its lease.
func (s *heartbeatFixture) finishLiveRuns(lapsed int64) {
	s.t.Helper()
	if lapsed != 0 {
		s.t.Errorf("a live run was seen without its lease %d times", lapsed)
	}
	for _, end := range s.ends {
		end()
	}
	for _, run := range s.live {
		s.UntilRun(run, protocol.RunSucceeded)
		// A run that parks for a slow response gets a second lease, which is not a takeover.
		if n := s.Number(`SELECT count(*) FROM leasehold.lease_journal
			WHERE run_id = $1 AND previous_owner IS NOT NULL`, run.String()); n != 0 {
			s.t.Errorf("run %s was taken over %d times", run, n)
		}
		if id := lab.OpID(run, "call"); s.pay.Arrivals(id) != 1 {
			s.t.Errorf("%s arrived %d times", id, s.pay.Arrivals(id))
		}
	}
}

func TestHeartbeatsContinueWhilePoolIsExhausted(t *testing.T) {
	t.Parallel()
	cases := []struct {
		name string
		pool int64
		// block adds four runs whose writes block until release is called.
		block func(s *heartbeatFixture) (runs []protocol.RunID, release func())
	}{
		// As in the report, four writes block on locked rows. Here they are the parks of four runs.
		{"for operations", 4, func(s *heartbeatFixture) ([]protocol.RunID, func()) {
			runs := s.submitWaiting()
			return runs, s.Hold(`SELECT FROM leasehold.tool_operations WHERE tool_name = 'later' FOR UPDATE`)
		}},
		// A table lock, as taken by ALTER TABLE, is worse: no lock timeout limits the wait. The
		// worker has one batched write and one batched read, so they fill a pool of two.
		{"for a table", 2, func(s *heartbeatFixture) ([]protocol.RunID, func()) {
			runs := s.submitWaiting()
			return runs, s.Hold(`LOCK TABLE leasehold.tool_operations IN ACCESS EXCLUSIVE MODE`)
		}},
		// The renewals of these four runs are unconfirmed, and are retried alongside those of the
		// twenty.
		{"for leases", 4, func(s *heartbeatFixture) ([]protocol.RunID, func()) {
			var (
				runs []protocol.RunID
				ends []func()
				ids  []string
			)
			for range 4 {
				run, end := s.submitLingering(store.NewTask{}, "later")
				runs, ends, ids = append(runs, run), append(ends, end), append(ids, run.String())
			}
			s.untilOwned(24)
			release := s.Hold(`SELECT FROM leasehold.worker_leases WHERE run_id = ANY ($1::uuid[]) FOR UPDATE`, ids)
			for _, end := range ends {
				end()
			}
			return runs, release
		}},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			s := newHeartbeatFixture(t, newWorld(t), lab.Set("database.max_conns", strconv.FormatInt(c.pool, 10)))
			lapsed := s.watch()
			blocked, release := c.block(s)
			// More calls may wait. An abandoned call keeps its lock request until its backend
			// notices, and by then the pool has opened another connection.
			if most := s.mostWaiting(); most < c.pool {
				t.Errorf("at most %d calls waited at once, so the pool of %d was never full", most, c.pool)
			}
			n := lapsed()
			release()
			s.Start("dispatcher", lab.Named("late-dispatcher"), lab.LongLeases())
			s.finishLiveRuns(n)
			for _, run := range blocked {
				s.UntilRun(run, protocol.RunSucceeded)
			}
		})
	}
}

// submitWaiting submits four runs whose call no dispatcher sends. It returns before they are
// parked.
func (s *heartbeatFixture) submitWaiting() []protocol.RunID {
	s.t.Helper()
	var list []store.NewTask
	for range 4 {
		list = append(list, store.NewTask{Input: lab.Chain("later", 1)})
	}
	runs := s.SubmitAll(list...)
	s.Until("the calls are registered", func() bool {
		return s.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE tool_name = 'later'`) == 4
	})
	return runs
}
