package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
)

// orderPlan charges a card, ships the order and notifies the customer. Each step refers to the
// result of the previous one, so they run in that order. The tools are in demo.yaml.
const orderPlan = `{"steps": [
	{"id": "charge", "tool": "charge", "request": {"order": %[1]q, "amount": 4200, "currency": "eur"}},
	{"id": "ship",   "tool": "ship",   "request": {"order": %[1]q, "charge": {"$ref": "steps.charge#/id"}}},
	{"id": "notify", "tool": "notify", "request": {"order": %[1]q, "parcel": {"$ref": "steps.ship#/id"}}}]}`

// repeatPlan charges order-1 again, and accepts the result of the first charge.
const repeatPlan = `{"steps": [
	{"id": "charge", "tool": "charge", "on_repeat": "reuse", "request": {"order": "order-1", "amount": 4200, "currency": "eur"}}]}`

func (d *demo) submit(task string, plan []byte) protocol.RunID {
	d.say("you", plain, "submit %s", task)
	return d.Submit(store.NewTask{TaskID: protocol.TaskID(task), Workflow: "plan", Input: plan})
}

func (d *demo) submitOrder(order string) protocol.RunID {
	return d.submit(order, fmt.Appendf(nil, orderPlan, order))
}

// count returns the number of entries that the payments service has for a step. The kind is
// "arrival" for requests, and "effect" for what the service executed.
func (d *demo) count(kind string, run protocol.RunID, step string) int {
	return len(slices.DeleteFunc(d.payments.Ledger(), func(p lab.Payment) bool {
		return p.Kind != kind || p.OperationID != string(lab.OpID(run, step))
	}))
}

func (d *demo) normalOperation() {
	d.heading("1. Normal operation",
		"Each order is a plan in JSON: charge the card, ship, notify. Nothing goes wrong yet.")
	var runs []protocol.RunID
	for i := range 6 {
		runs = append(runs, d.submitOrder(fmt.Sprint("order-", i+1)))
	}
	for _, run := range runs {
		d.UntilRun(run, protocol.RunSucceeded)
	}
	d.say("ledger", good, "%d runs succeeded", len(runs))
}

func (d *demo) frozenWorker() {
	d.heading("2. A worker freezes and resumes",
		"After a long GC pause or a VM suspension, a worker resumes with an expired lease.",
		"Another worker owns the run by then, so the database must reject the stale writes.")
	// On a busy machine, the worker may stop by itself before it calls the database. That is safe
	// too, but it does not show the fence.
	for _, order := range []string{"order-frozen", "order-frozen-again", "order-frozen-thrice"} {
		d.staleWrites = d.freezeWorker(order)
		if d.staleWrites > 0 {
			return
		}
		d.say("demo", plain, "the worker detected its expired lease before writing; repeating the scenario")
	}
	d.T.Errorf("the database refused no call of a frozen worker")
}

// freezeWorker stops the worker in the middle of an order, and resumes it after a takeover. It
// returns the number of its calls that the database refused.
func (d *demo) freezeWorker(order string) (refusals int) {
	// The delays keep the run alive for the freeze and for the resumption.
	for _, endpoint := range []string{"charges", "shipments"} {
		d.payments.Arm(fmt.Sprintf(`{"endpoint": %q, "fault": "delay", "millis": 1200}`, endpoint))
	}
	run := d.submitOrder(order)
	d.follow(run, "the charge is sent", func() bool { return d.count("arrival", run, "charge") > 0 })

	frozen, lease := d.worker, d.Run(run)
	frozen.Freeze()
	d.say("you", fault, "SIGSTOP %s, which holds the lease (epoch %d)", frozen.Name, lease.Epoch)
	d.worker = d.startRole("worker")
	d.follow(run, "the new worker takes over", func() bool { return d.Run(run).Epoch > lease.Epoch })

	frozen.Thaw()
	resumed := time.Now()
	d.say("you", fault, "SIGCONT %s, which resumes with stale epoch %d", frozen.Name, lease.Epoch)
	d.follow(run, "the stale worker calls the database", func() bool {
		refusals = frozen.Count("refused", `"reason":"lease_lost"`, lease.Owner)
		return refusals > 0 || time.Since(resumed) > 5*time.Second
	})
	if refusals > 0 {
		d.say("database", refused, "REFUSES %s, which is still at epoch %d: lease_lost", frozen.Name, lease.Epoch)
	}
	d.followUntilSucceeded(run)
	frozen.Kill() // so that d.worker gets the next order
	return refusals
}

func (d *demo) killedDispatcher() {
	d.heading("3. A dispatcher is killed before it records a charge",
		"The card is charged, but the dispatcher dies before it stores the response.",
		"A blind retry could charge twice, so the reconciler must determine the outcome.")
	d.payments.Arm(`{"endpoint": "charges", "fault": "hold_answer"}`)
	run := d.submitOrder("order-crashed")
	d.follow(run, "the card is charged", func() bool { return d.count("effect", run, "charge") > 0 })

	d.dispatcher.Kill()
	d.say("you", fault, "SIGKILL %s: the card is charged and the response is lost", d.dispatcher.Name)
	d.dispatcher = d.startRole("dispatcher")
	d.followUntilSucceeded(run)
}

func (d *demo) cancelledRun() {
	d.heading("4. A run is cancelled half-way",
		"Unsent operations are cancelled.",
		"Operations in flight finish, and their outcomes are recorded.")
	d.payments.Arm(`{"endpoint": "charges", "fault": "delay", "millis": 2000, "times": 8, "where": {"order": "payouts"}}`)
	payouts := make([]lab.Step, 8)
	for i := range payouts {
		payouts[i] = lab.Step{ID: fmt.Sprint("payout-", i+1), Tool: "payout", Request: map[string]any{
			"order": "payouts", "amount": 100 * (i + 1), "currency": "eur",
		}}
	}
	run := d.submit("payouts-friday", lab.Plan(payouts...))
	operations := func(statuses ...string) int64 {
		return d.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE run_id = $1 AND status = ANY ($2)`, run.String(), statuses)
	}
	// The tool has two slots, so the other payouts stay unsent.
	d.follow(run, "two payouts are in flight", func() bool { return operations("dispatching") == 2 })

	d.say("you", fault, "leasehold run cancel %s", run)
	d.Leasehold(d.AsOperator(), "run", "cancel", run.String(), "--actor", "demo", "--reason", "wrong list").Must(d.T)
	if operations("prepared") > 0 || operations("cancelled") == 0 {
		d.T.Errorf("the unsent payouts were not cancelled with their run")
	}
	d.follow(run, "the payouts in flight finish", func() bool { return operations("dispatching", "unknown") == 0 })
}

func (d *demo) lostResponse() {
	d.heading("5. A lost response needs manual review",
		"The notification service has no idempotency key and no query. Did it send the mail?",
		"A resend could duplicate it, so an operator must decide.")
	d.payments.Arm(`{"endpoint": "notifications", "fault": "drop_answer"}`)
	run := d.submitOrder("order-unheard")
	notify := lab.OpID(run, "notify")
	d.follow(run, "the notification needs manual review", func() bool { return d.Op(notify).Attention != "" })

	inbox := d.Leasehold(d.AsOperator(), "operation", "list", "--needs-person", "-o", "json").Must(d.T)
	if !strings.Contains(inbox, string(notify)) {
		d.T.Errorf("%s is not listed for manual review", notify)
	}
	d.say("you", plain, "leasehold operation list --needs-person: notify: %s", d.Op(notify).Attention)
}

func (d *demo) repeatedOrder() {
	d.heading("6. A second task charges the same order",
		"A new task has new operation ids, so the idempotency key does not help.",
		"The charge tool has once_within, so the ledger stops the repeat before it is sent.")
	run := d.submit("order-1-again", []byte(repeatPlan))
	d.followUntilSucceeded(run)
	if d.count("arrival", run, "charge") > 0 {
		d.T.Fatalf("the second charge of order-1 was sent")
	}
	d.say("ledger", good, "the charge was not sent; the plan took the result of the first charge")
}
