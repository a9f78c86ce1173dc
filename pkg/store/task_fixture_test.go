package store_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// JSON members for a call's entry in its plan.
const (
	compensated = `"compensate": {"tool": "undo", "request": {"reason": null}}`
	inherited   = `"compensate": {"tool": "undo", "request": {}, "inherited": true}`
)

// compensation acquires the run that compensates an ended run.
func (b *bundle) compensation(ended *held) *held {
	b.t.Helper()
	return b.acquire(b.activeRun(protocol.TaskID("compensate/"+ended.lease.RunID.String())), ttl)
}

func (b *bundle) wantUndoing(ended *held, want ...protocol.OperationID) {
	b.t.Helper()
	if got := strings.Fields(b.undoing(ended.lease.RunID)); !slices.Equal(got, texts(want)) {
		b.t.Errorf("to undo: %q, want %q", got, want)
	}
}

func (b *bundle) wantStanding(ended *held, want ...protocol.OperationID) {
	b.t.Helper()
	var got []protocol.OperationID
	for _, e := range b.view(ended.lease.RunID).StandingEffects {
		if e.TaskID != "" && e.Tool != "" && e.Status != "" {
			got = append(got, e.OperationID)
		}
	}
	if !slices.Equal(got, want) {
		b.t.Errorf("standing: %q, want %q", got, want)
	}
}

// originals returns the statuses that a compensation run reads.
func (b *bundle) originals(compensation *held) (statuses []string) {
	b.t.Helper()
	ops, err := b.worker.ReadCompensated(b.ctx, compensation.lease)
	b.noError(err)
	for _, op := range ops {
		statuses = append(statuses, string(op.Status))
	}
	return statuses
}

// withStandingEffect is a failed run whose child has succeeded with a compensated call.
func (b *bundle) withStandingEffect() spot {
	h := b.running()
	_, child := b.child(h, "c")
	child.effect("a", compensated)
	child.must(store.WriteComplete, nil)
	h.must(store.WriteFail, nil)
	b.relay()
	return h.spot("")
}

func (b *bundle) retry(r store.RetryTask) error {
	r.Actor = store.Actor{Name: "ann", Reason: "test"}
	_, err := b.operator.RetryTask(b.ctx, r)
	return err
}

// planWith registers op, whose entry in the plan has the given JSON members.
func (h *held) planWith(op store.NewOperation, members string) {
	h.b.t.Helper()
	h.must(store.WritePlan, func(w *store.Write) {
		w.StepID, w.Operations = op.StepID, []store.NewOperation{op}
		w.Payload = fmt.Appendf(nil, `{"calls": [{%s}]}`, strings.TrimSuffix(fmt.Sprintf(`"operation_id": %q, %s`, op.ID, members), ", "))
	})
}

// call registers an operation whose entry in the plan has the given members, and brings it to status.
func (h *held) call(step, members string, status protocol.OperationStatus) store.ClaimedOperation {
	h.b.t.Helper()
	op := h.operation(step, h.b.tool(), keyed, `{}`)
	h.planWith(op, members)
	if status == protocol.OperationPrepared {
		return store.ClaimedOperation{Claim: protocol.Claim{OperationID: op.ID}}
	}
	claimed := h.b.claim(op.Tool, 1, ttl)[0]
	if status != protocol.OperationDispatching {
		h.b.noError(h.b.complete(result(claimed, status)).Err)
	}
	return claimed
}

// effect makes a call that succeeds.
func (h *held) effect(step, members string) protocol.OperationID {
	h.b.t.Helper()
	return h.call(step, members, protocol.OperationSucceeded).Claim.OperationID
}

func (h *held) record(kind store.WriteKind, step protocol.StepID, payload string) {
	h.b.t.Helper()
	h.must(kind, func(w *store.Write) { w.StepID, w.Payload = step, []byte(payload) })
}

// continued continues a run as new, and acquires the next one.
func (b *bundle) continued(h *held, task protocol.TaskID) *held {
	b.t.Helper()
	h.record(store.WriteComplete, store.ContinueAsNew, `{"continued_with": 1}`)
	return b.acquire(b.activeRun(task), ttl)
}

func (b *bundle) view(run protocol.RunID) store.RunView {
	b.t.Helper()
	v, err := b.operator.GetRun(b.ctx, run)
	b.noError(err)
	return v
}

type notification struct {
	Text, Event, URL string
	TaskID           string `json:"task_id"`
	Count            int
}

func chatRoute() store.NotificationRoute {
	return store.NotificationRoute{
		Tool: "chat", Events: []string{"approval", "question", "review", "blocked", "failed"}, Queue: "default", ConsoleURL: "https://c.example",
	}
}

// notify polls with four reconcilers at once, and then alone. It returns the new notifications, and
// completes their runs.
func (b *bundle) notify(route store.NotificationRoute) []notification {
	b.t.Helper()
	return b.notifyAnd(route, func(h *held) { h.must(store.WriteComplete, nil) })
}

func (b *bundle) notifyAnd(route store.NotificationRoute, end func(*held)) (list []notification) {
	b.t.Helper()
	poll := func() {
		if _, err := b.reconciler.SendNotifications(b.ctx, route); err != nil {
			b.t.Error(err)
		}
	}
	var polls sync.WaitGroup
	for range 4 {
		polls.Go(poll)
	}
	polls.Wait()
	poll()
	for _, run := range b.pendingNotifications() {
		var n notification
		b.noError(json.Unmarshal([]byte(b.text(`SELECT input #>> '{steps,0,request}' FROM leasehold.agent_runs WHERE run_id = $1`, run)), &n))
		list = append(list, n)
		end(b.acquire(parse(b.t, run), ttl))
	}
	slices.SortFunc(list, func(x, y notification) int { return strings.Compare(x.Event, y.Event) })
	return list
}

func (b *bundle) pendingNotifications() []string {
	return b.column(`SELECT run_id::text FROM leasehold.agent_runs WHERE tenant_id = 'leasehold.notify' AND status = 'pending'`)
}

var scheduler = store.Actor{Name: "ann", Reason: "a test"}

// schedule creates the schedule "s" with an hour of unhandled ticks.
func (b *bundle) schedule(overlap store.Overlap) {
	b.t.Helper()
	b.noError(b.operator.CreateSchedule(b.ctx, store.NewSchedule{
		Name: "s", Cron: "@every 1s", Overlap: overlap, Deadline: 10 * time.Minute, Delay: time.Minute,
		Task: store.NewTask{
			Labels:   protocol.Labels{"team": "sales"},
			Workflow: "wf", Tenant: "acme", Queue: "bulk", Priority: 3, MaxAttempts: 4, Input: []byte(`9007199254740993`),
		},
	}, scheduler))
	b.asSuperuser(`UPDATE leasehold.schedules SET handled_until = now() - interval '1 hour'`)
}

func scheduleViolations() []violation {
	plant := func(code, name, set string) violation {
		return violation{
			code: code, name: name, subject: name, sql: []string{`UPDATE leasehold.schedules SET ` + set + ` WHERE name = '` + name + `'`},
			make: func(b *bundle) spot {
				b.noError(b.operator.CreateSchedule(b.ctx, store.NewSchedule{Name: name, Cron: "@daily", Task: store.NewTask{Workflow: "wf"}}, scheduler))
				b.noError(b.operator.PauseSchedule(b.ctx, name, scheduler))
				b.task(func(n *store.NewTask) { n.TaskID = protocol.TaskID("schedule/" + name + "/2999-01-01T00:00:00Z") })
				return onNothing(b)
			},
		}
	}
	return []violation{
		plant("schedule-task", "missing", `fired = 1`),
		plant("schedule-task", "rewound", `fired = 1, last_task_id = 'schedule/rewound/2999-01-01T00:00:00Z'`),
		plant("schedule-overdue", "late", `due_at = now() - interval '1 hour'`),
		plant("schedule-failing", "broken", `error = 'x'`),
		plant("schedule-dialect", "quartz", `cron = '0 15 10 ? * 6#3'`),
		plant("schedule-ahead", "early", `handled_until = now() + interval '1 day'`),
	}
}

var isolationLevels = []pgx.TxIsoLevel{pgx.ReadCommitted, pgx.RepeatableRead, pgx.Serializable}

// applicationTx begins a transaction that has a snapshot and a transaction id.
func (b *bundle) applicationTx(role string, level pgx.TxIsoLevel) pgx.Tx {
	b.t.Helper()
	tx, err := b.db.Conn(b.t, role).BeginTx(b.ctx, pgx.TxOptions{IsoLevel: level})
	b.noError(err)
	_, err = tx.Exec(b.ctx, `SELECT pg_current_xact_id(); SET synchronous_commit = off; SET idle_in_transaction_session_timeout = '1h'`)
	b.noError(err)
	return tx
}

func (b *bundle) submit(db store.Querier, id protocol.TaskID) error {
	_, err := store.SubmitTask(b.ctx, db, store.NewTask{TaskID: id, Workflow: "wf"})
	return err
}
