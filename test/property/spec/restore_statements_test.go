//go:build ci

package spec

import (
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// restoreStatements has the real call for each step that statements lacks, or that differs after a restore.
var restoreStatements = map[string]func(*restoreTrial) error{
	"submit":            (*restoreTrial).submit,
	"plan":              (*restoreTrial).plan,
	"end the run":       (*restoreTrial).endRun,
	"signal":            func(x *restoreTrial) error { return x.signal(time.Time{}) },
	"repeat the signal": func(x *restoreTrial) error { return x.signal(x.lostSignalAt) },
	"postponed_timeout": func(x *restoreTrial) error { return refusedUnless(len(x.acquire(x.workflow())) > 0, nil) },

	"backup":           (*restoreTrial).backup,
	"failover recover": (*restoreTrial).recoverHistory,
	"confirm_inputs":   func(x *restoreTrial) error { return x.answer(dbquery.SubjectInputs, "", "repeated") },
	"advance_recovery": (*restoreTrial).advance,

	"look up":                 (*restoreTrial).lookUp,
	"lookup misses":           (*restoreTrial).lookUp,
	"lookup lags":             (*restoreTrial).lookUp,
	"lookup fails five times": (*restoreTrial).failLookups,

	"answer happened": answerCall("happened"),
	"answer refused":  answerCall("refused"),
	"answer send":     answerCall("send"),
	"answer stopped":  answerCall("stopped"),
}

// restoreTrial is the replay of one behaviour with a restore.
type restoreTrial struct {
	*trial

	rules *restoreScenario
	// after is the state after the current step, and seen the view before it.
	after        restoreWorld
	seen         recoveryView
	run          protocol.RunID
	lostSignalAt time.Time
}

// emptySQL deletes the earlier trial, because a loss concerns the whole database. The replica role turns off the triggers
// that forbid this.
const emptySQL = `DO $$
DECLARE v_table regclass;
BEGIN
  SET LOCAL session_replication_role = replica;
  FOR v_table IN
    SELECT c.oid FROM pg_class c WHERE c.relnamespace = 'leasehold'::regnamespace AND c.relkind = 'r' AND pg_relation_size(c.oid) > 0 AND (
      c.relname = 'lost_history' OR EXISTS (SELECT FROM pg_attribute a WHERE a.attrelid = c.oid AND a.attname IN ('task_id','run_id','operation_id')))
  LOOP
    EXECUTE format('DELETE FROM %s', v_table);
  END LOOP;
END $$`

func (x *restoreTrial) emptyDatabase() {
	must(x.probe.Exec(x.ctx, emptySQL))
	check(x.operator.SetGate(x.ctx, "open", person))
}

func (x *restoreTrial) now() (now time.Time) {
	check(x.probe.QueryRow(x.ctx, `SELECT clock_timestamp()`).Scan(&now))
	return now
}

func (x *restoreTrial) workflow() string {
	if x.rules.workflow == planWorkflow {
		return "plan"
	}
	return "pay"
}

// write commits one journal entry, and moves a to the next revision.
func (x *restoreTrial) write(a *store.Acquired, w store.Write) error {
	w.Lease, w.Expected, w.Call, w.TTL = a.Lease, a.Revision, protocol.NewCallID(), time.Hour
	result := x.worker.Commit(x.ctx, w)
	a.Revision = result.Revision
	return result.Err
}

func (x *restoreTrial) submit() error {
	task := store.NewTask{TaskID: protocol.TaskID(uuid.NewString()), Workflow: x.workflow(), Queue: x.tool}
	x.run = must(x.operator.CreateTasks(x.ctx, person, []store.NewTask{task}))[0].RunID
	if !x.rules.workflow.waits() {
		return nil
	}
	park := store.Write{Kind: store.WritePark, Payload: []byte(`{"events": ["go"], "any": true}`)}
	if x.rules.workflow == waitingWorkflow {
		park.Wait.Timeout = waitTimeout.duration()
		park.Payload = fmt.Appendf(nil, `{"events": ["go"], "any": true, "pause_ms": %d}`, park.Wait.Timeout.Milliseconds())
	}
	return x.write(&x.acquire(x.workflow())[0], park)
}

func (x *restoreTrial) signal(acceptedAt time.Time) error {
	_, err := x.operator.SendSignal(x.ctx, store.Signal{RunID: x.run, Name: "go", AcceptedAt: acceptedAt}, person)
	return err
}

// plan registers a call, and parks the run until that call has an outcome.
func (x *restoreTrial) plan() error {
	acquired := x.acquire(x.workflow())
	if len(acquired) == 0 {
		return protocol.ErrNotAllowed
	}
	a := acquired[0]
	if timedOut := x.rules.workflow.waits() && x.call == 1; timedOut {
		check(x.write(&a, store.Write{Kind: store.WriteNote, StepID: "wait", Payload: []byte(`{"note": {"expired": true}}`)}))
	}
	x.op().run, x.op().id = x.run, x.register(a, protocol.StepID(fmt.Sprint("call-", x.call)), x.tool, "")
	a.Revision++
	return x.write(&a, store.Write{Kind: store.WritePark, Wait: store.Wait{Operations: []protocol.OperationID{x.op().id}}})
}

func (x *restoreTrial) endRun() error {
	return x.write(&x.acquire(x.workflow())[0], store.Write{Kind: store.WriteComplete})
}

// backup writes the last heartbeat that the restored database has. The lost period begins there.
func (x *restoreTrial) backup() error {
	_, err := x.probe.Exec(x.ctx, `UPDATE leasehold.contract_beat SET beat = beat + 1, at = clock_timestamp()`)
	return err
}

func (x *restoreTrial) recovery() dbquery.Recovery { return dbquery.RecoveryOn(x.operator.Pool()) }

func (x *restoreTrial) lookups() dbquery.Lookups { return dbquery.Lookups{Pool: x.reconciler.Pool()} }

func (x *restoreTrial) recoverHistory() error {
	check(x.operator.SetGate(x.ctx, "closed", person))
	var seen protocol.Incarnation
	check(x.probe.QueryRow(x.ctx, `SELECT leasehold.database_incarnation()`).Scan((*int64)(&seen)))
	must(x.operator.AcknowledgeFailover(x.ctx, store.Acknowledgement{
		Seen: seen, Next: seen + 1, Lost: true, NoDispatch: true, LookUp: true, DeferSuccess: true, By: person,
	}))
	check(x.recovery().StartRecovery(x.ctx))
	return x.recovery().RecordAudit(x.ctx, nil)
}

func (x *restoreTrial) advance() error {
	_, err := x.lookups().Advance(x.ctx, "")
	return err
}

// lookUp records the reply that is the step's outcome. It does not wait for the lookup's backoff.
func (x *restoreTrial) lookUp() error {
	must(x.probe.Exec(x.ctx, `UPDATE leasehold.operation_holds SET due_at = now() WHERE reason = 'lookup' AND operation_id = $1`, string(x.op().id)))
	taken := must(x.lookups().Take(x.ctx, map[string]int{x.tool: 2}, tick))
	at := slices.IndexFunc(taken, func(l dbquery.Lookup) bool { return l.OperationID == x.op().id })
	if at < 0 {
		return protocol.ErrNotAllowed
	}
	held := must(x.lookups().Read(x.ctx, taken[at]))
	return x.lookups().Record(x.ctx, taken[at], dbquery.LookupOutcome{Kind: x.outcome, Conclusive: held.SettleLeft <= 0, Result: []byte(`{}`)})
}

func (x *restoreTrial) failLookups() error {
	for range 4 {
		check(x.lookUp())
	}
	return x.lookUp()
}

func (x *restoreTrial) subjects() []dbquery.Subject {
	return must(x.recovery().RecoverySubjects(x.ctx, 0))
}

func answerCall(answer string) func(*restoreTrial) error {
	return func(x *restoreTrial) error { return x.answer(dbquery.SubjectCall, string(x.op().id), answer) }
}

func (x *restoreTrial) answer(kind, id, answer string) error {
	for _, s := range x.subjects() {
		if s.Kind == kind && s.ID == id {
			outcome := must(x.recovery().AnswerSubject(x.ctx, s, answer, nil, person.Name, person.Reason))
			if outcome != ok && outcome != notAllowed {
				return fmt.Errorf("the answer's outcome is %s", outcome)
			}
			return refusedUnless(outcome == ok, nil)
		}
	}
	return fmt.Errorf("there is no question about the %s", kind)
}
