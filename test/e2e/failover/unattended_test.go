//go:build release

package failover_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/db/localpg"
	"github.com/leasehold/leasehold/internal/failover/contract"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"

	"github.com/leasehold/leasehold/test/lab"
)

// steps is the number of tool calls in each task of a fleet.
const steps = 3

// fleet is a set of processes under constant load, configured to reopen the gate by themselves.
type fleet struct {
	*lab.World

	tool        *lab.Tool
	reconcilers []*lab.Process
	// submitted counts the tasks whose creation was acknowledged.
	submitted atomic.Int64
	stopLoad  func()
}

func (s *site) startFleet(db lab.Database, durability store.Durability) *fleet {
	s.t.Helper()
	f := &fleet{World: lab.NewWorld(s.t, db, &programs), tool: lab.NewTool(s.t)}
	// The key lets a reconciler send a call whose claim was interrupted, after a query has found
	// nothing. The service ignores keys, so any other repeated send is a visible duplicate.
	f.AddTool("pay", f.tool, tools.ClassIdempotencyKey, nil)
	f.Override(map[string]string{
		"contract.witness_file": s.file, "contract.durability": string(durability),
		"contract.reopen": "lossless", "contract.platform_fences": "true",
	})
	f.reconcilers = []*lab.Process{f.Start("reconciler"), f.Start("reconciler")}
	for _, p := range append([]*lab.Process{f.Start("worker"), f.Start("dispatcher")}, f.reconcilers...) {
		p.Ready()
	}
	ctx, cancel := context.WithCancel(s.t.Context())
	var work sync.WaitGroup
	work.Go(func() { f.submit(ctx) })
	f.stopLoad = func() { cancel(); work.Wait() }
	s.t.Cleanup(f.stopLoad)
	s.until("the fleet is under load", func() bool { return len(f.tool.All()) >= 10*steps })
	return f
}

// submit creates up to 20 tasks a second, and repeats each one until it is acknowledged.
func (f *fleet) submit(ctx context.Context) {
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if backlog := f.submitted.Load() - int64(len(f.tool.Operations())/steps); backlog > 20 {
			continue // a slow machine must not fall behind for ever
		}
		id := protocol.TaskID(fmt.Sprint("load-", f.submitted.Load()))
		created, err := f.Operator.CreateTasks(ctx, store.Actor{Name: "test"},
			[]store.NewTask{{TaskID: id, Workflow: "plan", Input: lab.Chain("pay", steps)}})
		if err == nil && created[0].Err == nil {
			f.submitted.Add(1)
		}
	}
}

func TestLosslessPromotionResumesWorkWithoutAnOperator(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		stop       func(*localpg.Cluster, context.Context) error
		restricted bool
	}{
		"switchover":                  {stop: (*localpg.Cluster).Stop},
		"crash":                       {stop: (*localpg.Cluster).Crash},
		"crash without WAL functions": {stop: (*localpg.Cluster).Crash, restricted: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			settings := pgtest.Replicated()
			settings["full_page_writes"] = "on" // for a base backup of the standby
			s := newSiteOn(t, pgtest.NewPrivate(t, settings))
			if c.restricted {
				s.restrict()
			}
			primary, standby := s.primary(), s.on(s.db.Standby(t))
			// This server follows the standby, and confirms its commits after the promotion.
			(&pgtest.DB{Cluster: standby.Cluster}).Standby(t)
			standby.SQL(`ALTER SYSTEM SET synchronous_standby_names = '*'`, `SELECT pg_reload_conf()`)
			s.primary().RequireStandby()
			f := s.startFleet(multiHost{primary, standby}, store.DurabilitySynchronous)
			next := witnessBeat(t, s).Incarnation + 1

			if err := c.stop(primary.Cluster, t.Context()); err != nil {
				t.Fatal(err)
			}
			standby.Promote()
			promoted, before := f.Text(`SELECT clock_timestamp()::text`), f.submitted.Load()
			var took int64
			s.until("a task submitted after the promotion succeeds", func() bool {
				took = f.Number(`SELECT coalesce(extract(epoch FROM min(finished_at) - $1::text::timestamptz) * 1000, 0)::bigint
					FROM leasehold.agent_runs WHERE status = 'succeeded' AND created_at > $1::text::timestamptz`, promoted)
				return took > 0 && f.submitted.Load() > before+10
			})
			t.Logf("the first new task succeeded %d ms after the promotion", took)
			if os.Getenv("LEASEHOLD_TEST_STRICT") == "1" && took > 10_000 {
				t.Error("work did not resume within 10 s")
			}

			f.stopLoad()
			f.Until("all runs succeed", func() bool {
				return f.Number(`SELECT count(*) FROM leasehold.agent_runs WHERE status <> 'succeeded'`) == 0 &&
					int64(len(f.tool.Operations())) == steps*f.Number(`SELECT count(*) FROM leasehold.agent_runs`)
			})
			if runs := f.Number(`SELECT count(*) FROM leasehold.agent_runs`); runs < f.submitted.Load() {
				t.Errorf("%d tasks were acknowledged, but there are %d runs", f.submitted.Load(), runs)
			}
			if d := f.tool.Duplicates(); len(d) > 0 {
				t.Errorf("duplicate effects: %v", d)
			}
			if st, _ := s.status(f.World, standby); st.Database.Incarnation != next || st.Counts.Held+st.Counts.Tasks != 0 {
				t.Errorf("status after one lossless promotion: %+v", st)
			}
			s.command(f.World, standby, "doctor", "--ledger").Must(t)
		})
	}
}

// An asynchronous standby may lack commits after the last heartbeat, even if it has that heartbeat.
func TestPossibleLossKeepsTheGateClosedAlthoughThePlatformFences(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	primary, standby := s.primary(), s.on(s.db.Standby(t))
	f := s.startFleet(multiHost{primary, standby}, store.DurabilityAsynchronous)
	if err := primary.Cluster.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	standby.Promote()
	claims := `SELECT count(*) FROM leasehold.operation_journal WHERE kind = 'claim'`
	before := f.Number(claims)
	for _, p := range f.reconcilers {
		s.until("the reconciler asks for an operator", func() bool { return p.Count("until an operator acknowledges") > 0 })
	}
	st, code := s.status(f.World, standby)
	if code != 4 || st.Database.Incarnation != 1 || st.Loss == nil || st.Loss.Verdict != contract.LossPossible {
		t.Errorf("status %d: %+v, loss %+v", code, st, st.Loss)
	}
	if _, err := s.task(s.open(standby, "operator"), "too-early"); !errors.Is(err, protocol.ErrGateClosed) {
		t.Errorf("a write before the acknowledgement: %v", err)
	}
	if after := f.Number(claims); after != before {
		t.Errorf("%d operations were claimed before the acknowledgement", after-before)
	}
}

func TestLosslessPromotionKeepsAnOperatorsRestriction(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	primary, standby := s.primary(), s.on(s.db.Standby(t))
	s.primary().RequireStandby()
	stop := s.startKeeper(primary, func(c *contract.Config) { c.Durability = store.DurabilitySynchronous })
	s.awaitBeats(2)
	if err := s.open(primary, "operator").SetGate(t.Context(), "no_dispatch", store.Actor{Name: "ann", Reason: "incident"}); err != nil {
		t.Fatal(err)
	}
	stop()
	if err := primary.Cluster.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	standby.Promote()
	w := lab.NewWorld(t, standby, &programs)
	w.Override(map[string]string{"contract.witness_file": s.file, "contract.reopen": "lossless", "contract.platform_fences": "true"})
	p := w.Start("reconciler")
	s.until("the reconciler asks for an operator", func() bool { return p.Count("until an operator acknowledges") > 0 })
	if st, _ := s.status(w, standby); st.Database.State != "no_dispatch" || st.Loss == nil || st.Loss.Verdict != contract.LossNone {
		t.Errorf("status: %+v, loss %+v", st, st.Loss)
	}
}
