//go:build ci

package spec

import (
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
)

func TestMain(m *testing.M) { pgtest.Main(m) }

// Each step of the model that calls the database is made on PostgreSQL, once for each situation in which the model
// takes it. The outcome must agree, and so must every fact that a later decision reads. A tick steps the server's clock.
func TestSQLFollowsTheModel(t *testing.T) {
	t.Parallel()
	db := openDatabase(t)
	for _, s := range scenarios() { //nolint:paralleltest // they share the server's clock
		t.Run(s.name, func(t *testing.T) {
			behaviours, situations := cover(s, bounds{oneTask: 4, twoTasks: 2}.withFlags().of(s), s.situationOf, map[situation]bool{})
			for _, moves := range behaviours {
				db.replay(t, s, moves)
			}
			t.Logf("%d situations in %d behaviours", situations, len(behaviours))
		})
	}
	db.checkHealth(t)
}

// checkHealth runs the doctor. No legal history may look like a broken one.
func (d *database) checkHealth(t *testing.T) {
	t.Helper()
	const century = 100 * 365 * 24 * time.Hour
	for _, f := range must(d.operator.Doctor(t.Context(), store.DoctorOptions{Grace: century, DoubtAge: century})) {
		if f.Severity == store.SeverityError && len(f.Rows) > 0 {
			t.Errorf("doctor: %s: %v", f.Code, f.Rows)
		}
	}
}

type database struct {
	worker, dispatcher, reconciler, operator *store.Store

	probe  *pgx.Conn
	clock  *lab.ServerClock
	ahead  time.Duration
	trials int
	// compared has the changes whose views have agreed. Behaviours share their beginnings, and a view costs more than a step.
	compared           map[rowChange]bool
	comparedRecoveries map[recoveryChange]bool
}

type rowChange struct {
	scenario, step string
	stored         conclusion
	from, to       row
	ruleInForce    bool
}

func openDatabase(t *testing.T) *database {
	t.Helper()
	d := &database{clock: lab.NewServerClock(t, lab.SharedDir(t)), compared: map[rowChange]bool{}, comparedRecoveries: map[recoveryChange]bool{}}
	db := pgtest.NewPrivate(t, map[string]string{"autovacuum": "off", "checkpoint_timeout": "1d"}, d.clock.Env()...)
	open := func(role string) *store.Store {
		s := must(store.Open(t.Context(), store.Config{DSN: db.DSN(role), MaxConns: 1, Logger: slog.New(slog.DiscardHandler)}))
		t.Cleanup(s.Close)
		return s
	}
	d.worker, d.dispatcher, d.reconciler, d.operator = open("worker"), open("dispatcher"), open("reconciler"), open("operator")
	d.probe = db.Conn(t, "")
	return d
}

func (d *database) replay(t *testing.T, s *scenario, moves []move[world]) {
	t.Helper()
	d.trials++
	x := &trial{database: d, ctx: t.Context(), scenario: s, tool: fmt.Sprint("tool-", d.trials)}
	for i, m := range moves {
		statement, reachesDatabase := statements[m.name]
		if !reachesDatabase {
			continue
		}
		x.move, x.isLast = m, i == len(moves)-1
		if diff := cmp.Diff(m.databaseOutcome(), outcomeOf(statement(x))) + x.compareRows(); diff != "" {
			t.Fatalf("(-model +database):\n%s\nafter:%s", diff, describe(moves[:i+1]))
		}
	}
	x.dropWaitingRepeats()
}

// databaseOutcome returns what the step's statement must answer.
func (s step) databaseOutcome() string {
	if s.outcome == claimLost || s.outcome == notAllowed || s.outcome == gateClosed {
		return s.outcome
	}
	return ok
}

func outcomeOf(err error) string {
	switch {
	case err == nil:
		return ok
	case errors.Is(err, protocol.ErrClaimLost):
		return claimLost
	case errors.Is(err, protocol.ErrNotAllowed):
		return notAllowed
	case errors.Is(err, protocol.ErrGateClosed):
		return gateClosed
	}
	return err.Error()
}

func (x *trial) compareRows() (diff string) {
	for i, op := range x.ops {
		from, to := &x.from.calls[i], &x.to.calls[i]
		c := rowChange{x.scenario.name, x.name, from.senders[x.actor].result, from.row, to.row, x.to.ruleInForce}
		if op.id != "" && (x.isLast || !x.compared[c]) {
			x.compared[c] = true
			diff += cmp.Diff(x.scenario.view(&to.row, c.ruleInForce), x.view(op.id))
		}
	}
	return diff
}

// view is what the model and the database must agree on. It includes the answers of guards that no correct process
// asks in this state.
type view struct {
	Status        protocol.OperationStatus
	Held, MaySend bool
	Undecided     bool
	Unknown       unknownView
}

type unknownView struct {
	Basis, Late                                                                       string
	InInbox, Due, NoneExecuted, NoEffect, Covered, Absent, Proof, Retained, MayChange bool
	InFlight                                                                          timer
}

func (s *scenario) view(r *row, ruleInForce bool) view {
	v := view{Status: statuses[r.status], Held: r.showsHold(), Undecided: r.undecided, MaySend: s.sendFence(r, ruleInForce) == ""}
	if r.status == unknown {
		v.Unknown = unknownView{
			Basis: string(kinds[r.basis]), Late: string(statuses[s.lateVerdict(r)]), InInbox: r.inInbox, Due: r.due == 0,
			NoneExecuted: r.noneExecuted(), NoEffect: r.hasNoEffect(), Covered: s.rejectionCoversAll(r), Absent: s.absenceIsProven(r),
			Proof: r.hasAbsenceProof, Retained: s.deduplicatesAt(r, 0), MayChange: s.effectMayChange(r), InFlight: s.inFlightUntil(r),
		}
	}
	return v
}

const viewSQL = `SELECT o.status, o.hold IS NOT NULL,
    $3 AND o.status = 'failed_final' AND leasehold.failed_undecided($1, o.revision) AND (r.finished_at <= o.updated_at) IS NOT TRUE,
    leasehold.send_fence(o, leasehold.run_wants(r, o), (SELECT min(starts_at) FROM leasehold.operation_holds WHERE operation_id = $1),
      leasehold.required_of(o.tool_name), now(), now() + $2::interval) IS NULL,
    coalesce(leasehold.last_basis($1), ''), coalesce((SELECT l.to_status FROM leasehold.late_verdict(o) l), ''),
    o.attention IS NOT NULL, (o.next_attempt_at <= now()) IS TRUE, leasehold.none_executed($1), leasehold.has_no_effect($1),
    leasehold.rejection_covers_all(o, NULL, NULL, now()), leasehold.absence_is_proven(o, now()), leasehold.has_absence_proof(o),
    leasehold.deduplicates_at(o, now()), leasehold.effect_may_change(o, now()), coalesce(leasehold.in_flight_until(o) - now(), '0')
  FROM leasehold.tool_operations o JOIN leasehold.agent_runs r USING (run_id) WHERE o.operation_id = $1`

func (x *trial) view(id protocol.OperationID) (v view) {
	var (
		u        unknownView
		inFlight time.Duration
	)
	check(x.probe.QueryRow(x.ctx, viewSQL, string(id), x.scenario.claim.duration(), x.scenario.makesAgain).Scan(
		(*string)(&v.Status), &v.Held, &v.Undecided, &v.MaySend, &u.Basis, &u.Late, &u.InInbox, &u.Due, &u.NoneExecuted, &u.NoEffect,
		&u.Covered, &u.Absent, &u.Proof, &u.Retained, &u.MayChange, &inFlight))
	if v.Status == protocol.OperationUnknown {
		u.InFlight = ticks(inFlight) // a behaviour takes far less real time than a tick
		v.Unknown = u
	}
	return v
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}
