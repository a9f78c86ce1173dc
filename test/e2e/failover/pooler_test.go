//go:build release

package failover_test

import (
	"errors"
	"net/url"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"

	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// PgBouncer in transaction mode passes no notifications and keeps no prepared statements.
func TestProcessesWorkThroughTransactionPooler(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"exec", "simple_protocol", "cache_describe"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			db := pgtest.New(t)
			w := labtest.On(t, pgtest.NewPooler(t, db, mode), &programs)
			f := lab.NewTool(t)
			w.AddTool("pay", f, tools.ClassOperationQuery, nil)
			answer := make(chan struct{})
			f.Change(func(f *lab.Tool) {
				f.Committed = func(a *lab.Arrival) {
					if a.Step == "s2" {
						a.Wait(answer)
					}
				}
			})
			w.Start("reconciler")
			w.Start("dispatcher")
			victim := w.Start("worker", lab.Named("doomed"))
			run := w.Submit(store.NewTask{Input: lab.Chain("pay", 3)})
			w.Until("the second call is in flight", func() bool { return f.Effects(lab.OpID(run, "s2")) == 1 })
			victim.Kill()
			killedIn := w.Run(run).Epoch // a busy machine may have cost it a lease already
			close(answer)
			successor := w.Start("worker", lab.Named("heir"))
			w.UntilRun(run, protocol.RunSucceeded)
			for _, step := range []string{"s1", "s2", "s3"} {
				if id := lab.OpID(run, step); f.Effects(id) != 1 {
					t.Errorf("%s has %d effects", id, f.Effects(id))
				}
			}
			if n := w.Run(run).Epoch; n != killedIn+1 {
				t.Errorf("the run ended in epoch %d, after a kill in %d", n, killedIn)
			}
			// The doctor runs all its checks in one transaction, with few round trips.
			if a := w.Leasehold(w.AsOperator(), "doctor"); a.Code != 0 || !strings.Contains(a.Errors, "0 found errors") {
				t.Errorf("doctor: %+v", a)
			}
			w.Until("it is said that LISTEN is unavailable", func() bool {
				return successor.Metric(`leasehold_hints_heard{channel="`+store.ChannelRuns+`"}`) == 0 && successor.Count("LISTEN is unavailable", store.ChannelRuns) == 1
			})
		})
	}
}

func TestWrongExecModeExitsWithCode2(t *testing.T) {
	t.Parallel()
	w := labtest.On(t, pgtest.NewPooler(t, pgtest.New(t), "exec"), &programs)
	wrong := pgtest.NewPooler(t, pgtest.New(t), "cache_statement")
	for _, role := range []string{"worker", "dispatcher", "reconciler"} {
		p := w.Start(role, lab.Through(wrong.DSN(role))).MayEnd()
		if code := p.Wait(); code != 2 || p.Count("default_query_exec_mode=exec") == 0 {
			t.Errorf("%s ends with %d; its log: %q", role, code, p.Log())
		}
	}
}

// The server behind a pooler can change. Here it first becomes read-only, and later an old primary
// replaces the new one.
func TestStoreDetectsServerChangeBehindPooler(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	old, successor := s.primary(), s.on(s.db.Standby(t))
	net := lab.NewProxy(t, old.DSN("superuser"))
	proxyURL, err := url.Parse(net.Through(old.DSN("superuser")))
	if err != nil {
		t.Fatal(err)
	}
	pooled := pgtest.NewPooler(t, s.db, "exec", pgtest.PoolerTo(proxyURL.Host))
	rerouted := s.open(pooled, "operator")
	if _, err := s.task(rerouted, "before"); err != nil {
		t.Fatal(err)
	}

	s.primary().SQL(`ALTER SYSTEM SET default_transaction_read_only = on`, `SELECT pg_reload_conf()`)
	s.until("a write is refused as read-only", func() bool {
		_, err := s.task(rerouted, "read-only")
		return errors.Is(err, protocol.ErrGateClosed)
	})
	s.primary().SQL(`SET default_transaction_read_only = off`, `ALTER SYSTEM RESET default_transaction_read_only`, `SELECT pg_reload_conf()`)
	s.until("a write is taken again", func() bool {
		_, err := s.task(rerouted, "again")
		return err == nil
	})

	successor.Promote()
	s.acknowledge(successor)
	net.Redirect(successor.DSN("superuser"))
	net.Reset(nil)
	s.until("it has reached the new primary", func() bool {
		c, err := rerouted.Contract(t.Context())
		return err == nil && c.Incarnation == 2
	})
	net.Redirect(old.DSN("superuser"))
	net.Reset(nil)
	if _, err := s.task(rerouted, "led"); err == nil {
		t.Error("it writes to the old primary again")
	}
}
