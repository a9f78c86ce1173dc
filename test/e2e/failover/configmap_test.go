//go:build release

package failover_test

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/failover/contract"
	"github.com/leasehold/leasehold/internal/testutil/kubetest"
	"github.com/leasehold/leasehold/pkg/store"

	"github.com/leasehold/leasehold/test/lab"
)

// losslessWith configures a keeper with its own client of the API server.
func losslessWith(api *kubetest.Server) func(*contract.Config) {
	return func(c *contract.Config) {
		c.Witness = contract.NewConfigMap(kubetest.Name, api.Kubeconfig)
		c.Durability, c.ReopenLossless = store.DurabilitySynchronous, true
		c.Fenced = func(context.Context) error { return nil }
	}
}

func storedBeat(api *kubetest.Server) (b store.Beat) {
	object, _ := api.Object()
	_ = json.Unmarshal([]byte(object.Data["beat.json"]), &b) // zero before the first write
	return b
}

// heartbeats waits until the database has n more heartbeats.
func (s *site) heartbeats(st *store.Store, n int64) {
	s.t.Helper()
	from, err := st.Contract(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	s.until("heartbeats continue", func() bool {
		c, err := st.Contract(s.t.Context())
		return err == nil && c.Beat.Number >= from.Beat.Number+n
	})
}

func TestConfigMapWitnessSurvivesAnOutageAndReopensAfterAPromotion(t *testing.T) {
	t.Parallel()
	s, api := newSite(t), kubetest.New(t)
	primary, standby := s.primary(), s.on(s.db.Standby(t))
	s.primary().RequireStandby()
	s.startKeeper(multiHost{primary, standby}, losslessWith(api))
	operator := s.open(primary, "operator")
	s.until("the witness has a heartbeat", func() bool { return storedBeat(api).Lagging })
	first := storedBeat(api).Number
	s.until("the keeper has seen its first write succeed", func() bool { return storedBeat(api).Number > first })

	api.Fail(kubetest.Hang)
	s.heartbeats(operator, 40) // longer than a request's timeout
	api.RotateCA(t)
	api.RotateToken(t)
	api.Fail(kubetest.None)

	if err := primary.Cluster.Crash(t.Context()); err != nil {
		t.Fatal(err)
	}
	standby.Promote()
	s.until("the gate reopens", func() bool {
		return standby.SQL(`SELECT incarnation || state FROM leasehold.database_gate`) == "2open"
	})
	if got := storedBeat(api); got.Incarnation != 2 {
		t.Errorf("the witness is at %+v", got)
	}
}

// The copy has the witness's heartbeat and synchronous durability, but lacks later commits.
func TestLaggingWitnessDoesNotRuleOutLoss(t *testing.T) {
	t.Parallel()
	s, api := newSite(t), kubetest.New(t)
	primary, behind := s.primary(), s.on(s.db.Standby(t))
	s.db.Standby(t) // confirms commits once the other is cut off
	primary.SQL(`ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (*)'`, `SELECT pg_reload_conf()`)
	operator := s.open(primary, "operator")
	stop := s.startKeeper(primary, losslessWith(api))
	s.until("the witness has a heartbeat", func() bool { return storedBeat(api).Lagging })
	api.Fail(kubetest.Unavailable)
	end := primary.SQL(`SELECT pg_current_wal_flush_lsn()::text`)
	s.until("the standby has that heartbeat", func() bool {
		return behind.SQL(`SELECT pg_last_wal_replay_lsn() >= '`+end+`'`) == "true"
	})
	behind.StopReplication()
	if _, err := s.task(operator, "lost"); err != nil {
		t.Fatal(err)
	}
	stop() // its last heartbeat does not reach the witness
	if err := primary.Cluster.Crash(t.Context()); err != nil {
		t.Fatal(err)
	}
	behind.Promote()
	api.Fail(kubetest.None)

	w := lab.NewWorld(t, behind, &programs)
	env := []string{
		"LEASEHOLD_DATABASE_DSN=" + behind.DSN("operator"),
		"LEASEHOLD_CONTRACT_WITNESS_CONFIGMAP=" + kubetest.Name, "KUBECONFIG=" + api.Kubeconfig,
	}
	if a := w.Leasehold(env, "failover", "status", "-o", "json"); a.Code != 4 || !strings.Contains(a.Out, `"verdict": "possible"`) {
		t.Errorf("status: %+v", a)
	}
	if a := w.Leasehold(env, "failover", "acknowledge", "--fenced", "--reason", "test"); a.Code != 0 || storedBeat(api).Incarnation != 2 {
		t.Errorf("acknowledge: %+v, witness %+v", a, storedBeat(api))
	}
}
