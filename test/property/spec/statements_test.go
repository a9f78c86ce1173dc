//go:build ci

package spec

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/tool/resolution"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

// statements has the real call for each step that reaches the database.
var statements = map[string]func(*trial) error{
	"tick":            (*trial).tick,
	"report the rule": (*trial).reportRule,

	"plan":           (*trial).plan,
	"decide_repeats": (*trial).decideRepeats,
	"undo":           (*trial).undo,

	"claim":          alone((*trial).claim),
	"expire_claims":  alone((*trial).expire),
	"take_doubts":    alone((*trial).take),
	"record_absence": (*trial).recordAbsence,
	"grant":          (*trial).grant,
	"store":          (*trial).store,
	"renew_claim": func(x *trial) error {
		_, err := dbquery.RenewClaim(x.ctx, x.reconciler, x.holder().claim, x.scenario.claim.duration(), nil)
		return err
	},

	"approve":                   func(x *trial) error { return x.operator.ApproveOperation(x.ctx, x.approval()) },
	"deny":                      func(x *trial) error { return x.operator.DenyOperation(x.ctx, x.approval()) },
	"cancel the run":            func(x *trial) error { return x.operator.CancelRun(x.ctx, x.op().run, person) },
	"resolve --happened":        func(x *trial) error { return x.decide(protocol.OperationSucceeded) },
	"resolve --did-not-happen":  func(x *trial) error { return x.decide(protocol.OperationFailedFinal) },
	"resend":                    func(x *trial) error { return x.authorize(false) },
	"resend --accept-duplicate": func(x *trial) error { return x.authorize(true) },
	"stop":                      func(x *trial) error { return x.operator.StopOperation(x.ctx, x.op().id, person) },
	"settle":                    (*trial).settle,
}

// trial is the replay of one behaviour, with a tool name of its own. move is the current step.
type trial struct {
	*database
	move[world]

	isLast   bool
	ctx      context.Context
	scenario *scenario
	tool     string
	ops      [2]operation
	// lease is that under which the latest run has registered its first call.
	lease store.Acquired
}

type operation struct {
	id  protocol.OperationID
	run protocol.RunID
	// holders has the real claim of each sender.
	holders [2]holder
}

type holder struct {
	claim protocol.Claim
	since time.Time
}

const body = `{"invoice":1}`

var (
	_, digest, _ = protocol.DigestRequest([]byte(body))
	person       = store.Actor{Name: "test", Reason: "a step of the model"}
)

func (x *trial) op() *operation  { return &x.ops[x.call] }
func (x *trial) holder() *holder { return &x.op().holders[x.actor] }
func (x *trial) sender() sender  { return x.from.calls[x.call].senders[x.actor] }

// alone locks the other task's operation during a statement that could take that one instead.
func alone(statement func(*trial) error) func(*trial) error {
	return func(x *trial) error {
		if other := x.ops[1-x.call].id; other != "" {
			tx := must(x.probe.Begin(x.ctx))
			defer func() { check(tx.Rollback(x.ctx)) }()
			must(tx.Exec(x.ctx, `SELECT FROM leasehold.tool_operations WHERE operation_id = $1 FOR UPDATE`, string(other)))
		}
		return statement(x)
	}
}

func refusedUnless(done bool, err error) error {
	if err == nil && !done {
		return protocol.ErrNotAllowed
	}
	return err
}

func (x *trial) tick() error {
	x.ahead += tick
	return x.clock.Ahead(x.ahead)
}

func (x *trial) reportRule() error {
	setting := `"approval": true`
	if x.scenario.rule == onceWithinRule {
		setting = fmt.Sprint(`"once_within_ms": `, x.scenario.onceWithin.duration().Milliseconds())
	}
	rules := fmt.Sprintf(`{%q: {%s}}`, x.tool, setting)
	_, err := dbquery.ReportRules(x.ctx, x.reconciler.Pool(), uuid.New(), x.tool, "reconciler", rules, time.Hour)
	return err
}

// acquire takes the trial's one queued run of a workflow.
func (x *trial) acquire(workflow string) []store.Acquired {
	return must(x.worker.AcquireRuns(x.ctx, store.AcquireRequest{
		Owners: []protocol.Owner{protocol.NewOwner()}, Workflows: []string{workflow}, Queues: []string{x.tool}, TTL: time.Hour, Worker: "test",
	}))
}

// register commits a plan with one call. members are added to the call's record in the run's journal.
func (x *trial) register(a store.Acquired, step protocol.StepID, tool, members string) protocol.OperationID {
	version := protocol.EffectVersion(1)
	if x.scenario.makesAgain && x.call == 1 {
		version, members = 2, `, "once": true`
	}
	id := must(protocol.NewOperationID("default", a.Lease.RunID, step, version))
	check(x.worker.Commit(x.ctx, store.Write{
		Lease: a.Lease, Expected: a.Revision, Call: protocol.NewCallID(), Kind: store.WritePlan, StepID: step, TTL: time.Hour,
		Payload: fmt.Appendf(nil, `{"calls": [{"operation_id": %q%s}]}`, id, members),
		Operations: []store.NewOperation{{
			ID: id, StepID: step, EffectVersion: version, Tool: tool, Digest: digest, Body: []byte(body), Capabilities: x.scenario.Snapshot(),
		}},
	}).Err)
	return id
}

func (x *trial) plan() error {
	if x.scenario.makesAgain && x.call == 1 {
		x.lease.Revision++
		x.op().run, x.op().id = x.ops[0].run, x.register(x.lease, "pay", x.tool, "")
		return nil
	}
	task := store.NewTask{TaskID: protocol.TaskID(uuid.NewString()), Workflow: "pay", Queue: x.tool}
	x.op().run = must(x.operator.CreateTasks(x.ctx, person, []store.NewTask{task}))[0].RunID
	undo := ""
	if x.scenario.hasUndo {
		undo = fmt.Sprintf(`, "compensate": {"tool": "refund", "request": %s}`, body)
	}
	x.lease = x.acquire("pay")[0]
	x.op().id = x.register(x.lease, "pay", x.tool, undo)
	return nil
}

// undo does what the compensation's run and a dispatcher do.
func (x *trial) undo() error {
	var step string
	err := x.probe.QueryRow(x.ctx, `SELECT input #>> '{steps,0,id}' FROM leasehold.agent_runs WHERE task_id = $1`,
		"compensate/"+x.op().run.String()).Scan(&step)
	if errors.Is(err, pgx.ErrNoRows) {
		return protocol.ErrNotAllowed
	}
	check(err)
	a := x.acquire("compensation")[0]
	if must(x.worker.ReadCompensated(x.ctx, a.Lease))[0].Status != protocol.OperationSucceeded {
		return protocol.ErrNotAllowed
	}
	x.register(a, protocol.StepID(step), "refund", "")
	return must(x.dispatcher.CompleteOperations(x.ctx, []store.OperationResult{{
		Claim: x.claimOf("refund")[0].Claim, Call: protocol.NewCallID(), Digest: digest, Status: protocol.OperationSucceeded, Basis: "succeeded",
	}}))[0].Err
}

func (x *trial) decideRepeats() error {
	_, err := x.worker.DecideRepeats(x.ctx)
	return err
}

// dropWaitingRepeats keeps the repeats of finished trials out of the batches of decide_repeats.
func (x *trial) dropWaitingRepeats() {
	if x.scenario.rule != onceWithinRule {
		return
	}
	for i, op := range x.ops {
		if x.to.calls[i].held {
			check(x.operator.CancelRun(x.ctx, op.run, person))
		}
	}
	check(x.decideRepeats())
}

func (x *trial) claimOf(tool string) []store.ClaimedOperation {
	return must(x.dispatcher.ClaimOperations(x.ctx, store.ClaimRequest{
		Owner: protocol.NewOwner(), Slots: map[string]int{tool: 1}, TTL: x.scenario.claim.duration(),
	}))
}

func (x *trial) claim() error {
	got := x.claimOf(x.tool)
	if len(got) == 0 {
		return protocol.ErrNotAllowed
	}
	x.holder().claim = got[0].Claim
	return nil
}

func (x *trial) displaceOwner() {
	if x.from.calls[x.call].ownerGoesOn() {
		x.op().holders[stale] = x.op().holders[owner]
	}
}

func (x *trial) expire() error {
	x.displaceOwner()
	_, err := x.reconciler.ExpireClaims(x.ctx, 100)
	return err
}

func (x *trial) take() error {
	taken := must(x.reconciler.TakeDoubts(x.ctx, protocol.NewOwner(), map[string]int{x.tool: 1}, tick))
	if len(taken) == 0 {
		return protocol.ErrNotAllowed
	}
	x.displaceOwner()
	d := taken[0]
	*x.holder() = holder{d.Claim, d.TakenAt}
	got := reservation{
		basis: byteOf[kind](kinds, tools.Kind(d.LastBasis)), cancelling: d.Cancelling, authorized: d.Authorized, runLive: d.RunLive,
		noneExecuted: d.NoneExecuted, mayForgetID: resolution.MayForgetID(x.scenario.Capabilities, d.RetentionLeft),
		delivered:   int8(must(dbquery.ReadAttempts(x.ctx, x.reconciler, x.op().id)).Delivered),
		accepted:    x.scenario.AbsenceIsProof && !must(tools.ParseCapabilities(d.Capabilities)).AbsenceIsProof,
		resendAfter: ticks(d.ResendAfter), settleLeft: ticks(d.SettleLeft), succeedAfter: ticks(d.SucceedAfter),
		repeatable: must(tools.ParseCapabilities(d.Capabilities)).Repeatable, overlapped: d.Overlapped,
	}
	if d.Late != nil {
		got.late = byteOf[status](statuses, d.Late.Status)
	}
	if want := x.scenario.reserve(&x.from.calls[x.call].row); got != want {
		return fmt.Errorf("the reservation is %+v, not %+v", got, want)
	}
	return nil
}

func (x *trial) recordAbsence() error {
	return refusedUnless(dbquery.RecordAbsence(x.ctx, x.reconciler, x.holder().claim, x.holder().since, []byte(`{}`)))
}

func (x *trial) grant() error {
	request := x.reconciler.GrantResend
	if x.sender().cancels {
		request = x.reconciler.GrantCancel
	}
	reserved, call := x.holder().claim, protocol.NewCallID()
	return x.repeated(func() error {
		granted, err := request(x.ctx, reserved, call, x.scenario.claim.duration())
		if err == nil {
			x.holder().claim = granted
		}
		return err
	})
}

// repeated makes the last write of a behaviour twice, as a process does that has lost the database's reply.
// The second must have the same outcome, and the row must be as after one.
func (x *trial) repeated(write func() error) error {
	err := write()
	if x.isLast {
		if again := outcomeOf(write()); again != outcomeOf(err) {
			return fmt.Errorf("%s, and %s when repeated", outcomeOf(err), again)
		}
	}
	return err
}

func (x *trial) store() error {
	c := x.sender().result
	r := store.Resolution{
		Claim: x.holder().claim, Call: protocol.NewCallID(), Digest: digest, Status: statuses[c.status],
		Basis: string(kinds[c.basis]), ResolvedBy: sources[c.resolvedBy], Evidence: x.evidence(c),
	}
	if c.inInbox {
		r.Attention = "review"
	}
	if isDispatcher := x.sender().grant == 1; isDispatcher {
		results := []store.OperationResult{{
			Claim: r.Claim, Call: r.Call, Digest: digest, Status: r.Status, Basis: r.Basis, Evidence: r.Evidence, Attention: r.Attention,
		}}
		return x.repeated(func() error { return must(x.dispatcher.CompleteOperations(x.ctx, results))[0].Err })
	}
	if !c.parks {
		r.NextAttempt = tick
	}
	if x.isLast && c.status == unknown {
		forged := r
		forged.Call, forged.Digest = protocol.NewCallID(), "another"
		if err := must(x.reconciler.ResolveOperations(x.ctx, []store.Resolution{forged}))[0].Err; outcomeOf(err) != claimLost {
			return fmt.Errorf("with another digest: %s", outcomeOf(err))
		}
	}
	return x.repeated(func() error { return must(x.reconciler.ResolveOperations(x.ctx, []store.Resolution{r}))[0].Err })
}

func (x *trial) evidence(c conclusion) json.RawMessage {
	window := ""
	if c.window > 0 {
		window = fmt.Sprintf(`, "window": {"left_ms": %d, "max_request_ms": %d}`, c.window.duration().Milliseconds(), x.scenario.MaxRequestMS)
	}
	return fmt.Appendf(nil, `{"replayed": %t, "accepted": %t, "answered": %t%s}`, c.replayed, c.accepted, c.answered, window)
}

func (x *trial) approval() store.Approval {
	return store.Approval{OperationID: x.op().id, Digest: digest, ValidFor: approvalTTL.duration(), Actor: person}
}

func (x *trial) revision() protocol.Revision {
	return must(x.operator.ReadDesk(x.ctx, x.op().id)).Revision
}

func (x *trial) decide(to protocol.OperationStatus) error {
	_, err := x.operator.DecideOperation(x.ctx, store.Decision{OperationID: x.op().id, Revision: x.revision(), Status: to, Actor: person})
	return err
}

func (x *trial) authorize(acceptDuplicate bool) error {
	return x.operator.AuthorizeResend(x.ctx, x.op().id, x.revision(), acceptDuplicate, person)
}

func (x *trial) settle() error {
	return x.operator.SettleOperation(x.ctx, store.Settlement{OperationID: x.op().id, Revision: x.revision(), External: "by hand", Actor: person})
}
