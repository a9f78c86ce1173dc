package store_test

import (
	"errors"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/failover/contract"
	"github.com/leasehold/leasehold/migrations"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// These give the gate the row that it has in a restored dump, and in a cloned database. test/docs makes real copies.
const (
	asRestored = `UPDATE leasehold.database_gate SET table_oid = 1`
	asCloned   = `UPDATE leasehold.database_gate SET database_oid = 1`
)

func (b *bundle) wantGate(want string) {
	b.t.Helper()
	if got, err := b.operator.GateState(b.ctx); got != want || err != nil {
		b.t.Fatalf("the gate is %s, want %s: %v", got, want, err)
	}
}

func TestRestoredCopyStaysClosedUntilItIsAcknowledged(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.running().plan("mail", "mail", classNone)
	last, err := b.reconciler.Beat(b.ctx, time.Time{}, store.DurabilityAsynchronous, false)
	b.noError(err)
	b.plant(spot{}, asRestored+`, database_oid = 1, postmaster_start = 'epoch'`)

	if got, err := b.reconciler.ReopenAfterRestart(b.ctx, store.Beat{}); got != store.ReopenOther || err != nil {
		t.Errorf("reopening after a restart: %s, %v", got, err)
	}
	b.plant(spot{}, `UPDATE leasehold.database_gate SET postmaster_start = pg_postmaster_start_time()`)
	_, err = migrations.Up(b.ctx, b.db.DSN(""), migrations.Options{Repair: true})
	b.noError(err)
	b.noError(b.operator.SetGate(b.ctx, "open", ann))
	for _, level := range isolationLevels {
		if err := b.submit(b.applicationTx("submitter", level), "new"); !errors.Is(err, protocol.ErrGateClosed) {
			t.Errorf("a submission at %s: %v", level, err)
		}
	}

	// A standby has every commit, but a dump with the last heartbeat may still lack later ones.
	state, err := b.operator.Contract(b.ctx)
	b.noError(err)
	state.Durability = store.DurabilitySynchronous
	if loss := contract.Missing(state, last); loss.Verdict != contract.LossPossible {
		t.Errorf("with the last heartbeat: %+v", loss)
	}

	_, err = b.operator.AcknowledgeFailover(b.ctx, store.Acknowledgement{Seen: 1, Next: 2, Lost: true, By: ann})
	b.noError(err)
	b.wantGate("open")
	b.wantClaimed("mail")
}

func TestEmptyCopyStaysOpenAfterItsFirstTask(t *testing.T) {
	t.Parallel()
	for _, level := range isolationLevels {
		b := setup(t)
		b.plant(spot{}, asCloned)
		b.wantGate("open")
		tx := b.applicationTx("submitter", level)
		b.noError(b.submit(tx, "first"))
		b.noError(tx.Commit(b.ctx))
		b.wantGate("open")
	}
}

func TestCopyWithoutTasksIsClosedIfItCanGetSome(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]func(*bundle){
		"from a schedule": func(b *bundle) { b.schedule(store.OverlapSkip) },
		"from an unfinished restore": func(b *bundle) {
			b.asSuperuser(`ALTER TABLE leasehold.agent_tasks DROP CONSTRAINT agent_tasks_pkey CASCADE`)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			prepare(b)
			b.plant(spot{}, asRestored)
			b.wantGate("closed")
		})
	}
}

func TestDatabaseIsWitnessedOnlyOnceItIsMarked(t *testing.T) {
	t.Parallel()
	b := setup(t)
	for _, want := range []bool{false, true, true} {
		if c, err := b.worker.Contract(b.ctx); err != nil || c.Witnessed != want {
			t.Fatalf("Witnessed is %t, want %t: %v", c.Witnessed, want, err)
		}
		b.noError(dbquery.MarkWitnessed(b.ctx, b.reconciler))
	}
}

func TestOnlyAMissingHeartbeatClosesTheGate(t *testing.T) {
	t.Parallel()
	b := setup(t)
	beat, err := b.reconciler.Beat(b.ctx, time.Time{}, store.DurabilityAsynchronous, false)
	b.noError(err)
	state := func() store.Contract {
		c, err := b.worker.Contract(b.ctx)
		b.noError(err)
		return c
	}
	for _, c := range []struct {
		name          string
		ahead         int64
		otherNonce    bool
		acceptedLater time.Duration
		closes        bool
	}{
		{name: "the last heartbeat"},
		{name: "a later heartbeat", ahead: 1, closes: true},
		{name: "another history", otherNonce: true, closes: true},
		{name: "a superseded heartbeat", ahead: 100, acceptedLater: -time.Millisecond},
		{name: "an acceptance that is missing, by a clock that is ahead", acceptedLater: time.Hour, closes: true},
	} {
		recorded := dbquery.RecordedBeat{
			Incarnation: 1, Number: beat.Number + c.ahead, Nonce: beat.Nonce, AcceptedAt: new(state().AcceptedAt.Add(c.acceptedLater)),
		}
		if c.otherNonce {
			recorded.Nonce = uuid.New()
		}
		if closed, err := dbquery.ReportMissingBeat(b.ctx, b.reconciler, recorded); closed != c.closes || err != nil {
			t.Fatalf("%s: closed is %t, %v", c.name, closed, err)
		}
		if !c.closes {
			continue
		}
		reopening, err := b.reconciler.ReopenAfterRestart(b.ctx, beat)
		b.noError(err)
		b.noError(b.recovery().AcceptOriginal(b.ctx, 0, "ann", "she has not seen the missing heartbeat"))
		_, err = b.operator.CreateTasks(b.ctx, store.Actor{Name: "test"}, []store.NewTask{{TaskID: "t", Workflow: "w"}})
		if reopening != store.ReopenBehind || !errors.Is(err, protocol.ErrGateClosed) {
			t.Fatalf("%s: the reopening is %q, and a write gives %v", c.name, reopening, err)
		}
		b.noError(b.recovery().AcceptOriginal(b.ctx, recorded.Number, "ann", "the heartbeat is another database's"))
		if closed, err := dbquery.ReportMissingBeat(b.ctx, b.reconciler, recorded); closed || err != nil || !state().WorkRuns {
			t.Fatalf("%s is not superseded: %v", c.name, err)
		}
	}
}
