package store_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func effectOf(op store.NewOperation) store.ListedEffect {
	return store.ListedEffect{
		OperationID: op.ID, Tool: op.Tool, Capabilities: op.Capabilities, RemoteID: "id-" + string(op.StepID), At: time.Now(), Result: []byte(`{"ok":true}`),
	}
}

// applyEffect requires that the dry run predicts what is applied.
func (b *bundle) applyEffect(e store.ListedEffect) store.EffectVerdict {
	b.t.Helper()
	predicted, err := b.operator.AuditEffect(b.ctx, e, nil)
	b.noError(err)
	applied, err := b.operator.AuditEffect(b.ctx, e, &ann)
	if err != nil || applied != predicted {
		b.t.Fatalf("predicted %+v, applied %+v, %v", predicted, applied, err)
	}
	return applied
}

func (h *held) register(ops ...store.NewOperation) store.WriteResult {
	h.b.t.Helper()
	return h.write(store.WritePlan, func(w *store.Write) { w.StepID, w.Operations = ops[0].StepID, ops })
}

func amendment(op store.NewOperation, request string) store.Amendment {
	return store.Amendment{
		OperationID: op.ID, Digest: op.Digest, Request: json.RawMessage(request),
		Actor: store.Actor{Name: "ann", Reason: "wrong amount"},
	}
}

// amended amends a prepared operation and returns its replacement.
func (b *bundle) amended() spot {
	b.t.Helper()
	h, s := b.prepared()
	old := b.shown(protocol.OperationID(s.op))
	id, err := b.operator.AmendOperation(b.ctx, amendment(store.NewOperation{ID: old.OperationID, Digest: old.Digest}, `{"other":true}`))
	if err != nil {
		b.t.Fatalf("amend %s of %s: %v", old.OperationID, h.lease.RunID, err)
	}
	s.op = string(id)
	return s
}

var ann = store.Actor{Name: "ann", Reason: "looked at it"}

// listed counts the operations that match f.
func (b *bundle) listed(f store.OperationFilter) int {
	b.t.Helper()
	list, err := b.operator.ListOperations(b.ctx, f, store.Page{})
	if err != nil {
		b.t.Fatal(err)
	}
	return len(list)
}

// callbackFor builds a callback that reports status for an operation.
func (b *bundle) callbackFor(c store.ClaimedOperation, status protocol.OperationStatus) store.Callback {
	return store.Callback{
		OperationID: c.Claim.OperationID, RunID: c.RunID, Tool: c.Tool, Digest: c.Digest, Status: status,
		RemoteID: "r-9", Result: json.RawMessage(`{"called":"back"}`), Evidence: json.RawMessage(`{"tool":"a test's"}`),
		Message: fmt.Sprintf("message-%d", b.tasks.Add(1)),
	}
}

func (b *bundle) receive(c store.Callback) store.CallbackAnswer {
	b.t.Helper()
	a, err := b.callback.ReceiveCallback(b.ctx, c)
	if err != nil {
		b.t.Fatalf("receive callback: %v", err)
	}
	return a
}

// backlog registers n operations of the tool "pay", all on account "a", in a new run.
func (b *bundle) backlog(tenant string, priority, n int, capabilities string) []protocol.OperationID {
	b.t.Helper()
	h := b.acquire(b.task(func(t *store.NewTask) { t.Tenant, t.Priority = tenant, priority }), ttl)
	ops, ids := make([]store.NewOperation, n), make([]protocol.OperationID, n)
	for i := range ops {
		ops[i] = h.operation(fmt.Sprintf("s%03d", i), "pay", capabilities, `{"account":"a"}`)
		ids[i] = protocol.OperationID(tenant + strings.TrimPrefix(string(ops[i].ID), "default"))
		ops[i].ID = ids[i]
	}
	h.must(store.WritePlan, func(w *store.Write) { w.StepID, w.Operations = "s000", ops })
	return ids
}

// claimTenants makes one claim of each size and returns the tenants served, sorted within a claim.
func (b *bundle) claimTenants(sizes ...int) string {
	b.t.Helper()
	var claims []string
	for _, n := range sizes {
		var tenants []string
		for _, c := range b.claim("pay", n, ttl) {
			tenant, _, _ := strings.Cut(string(c.Claim.OperationID), "/")
			tenants = append(tenants, tenant)
		}
		slices.Sort(tenants)
		claims = append(claims, strings.Join(tenants, ""))
	}
	return strings.Join(claims, " ")
}

const oncePerInvoice = `{"class":"none","max_request_ms":0,"intent_key":"/invoice","once_within_ms":86400000}`

// refund is an operation of a tool with once_within, in a task of its own.
type refund struct {
	*held
	store.NewOperation
}

// refund registers a refund of invoice 1. members are added to its entry in the plan.
func (b *bundle) refund(members string) refund {
	b.t.Helper()
	h := b.running()
	return h.refund(h.operation("refund", "refund", oncePerInvoice, `{"invoice":1}`), members)
}

func (h *held) refund(op store.NewOperation, members string) refund {
	h.b.t.Helper()
	h.planWith(op, members)
	return refund{h, op}
}

func following(r refund) string { return fmt.Sprintf(`"follows": %q`, r.ID) }

func (b *bundle) decideRepeats() {
	b.t.Helper()
	_, err := b.worker.DecideRepeats(b.ctx)
	b.noError(err)
}

// send requires that r is the only operation that can be claimed, and ends it with status.
func (r refund) send(status protocol.OperationStatus) refund {
	b := r.b
	b.t.Helper()
	b.decideRepeats()
	claimed := b.claim(r.Tool, 10, ttl)
	if len(claimed) != 1 || claimed[0].Claim.OperationID != r.ID {
		b.t.Fatalf("claimed %+v, want only %s", claimed, r.ID)
	}
	b.finish(claimed[0], status)
	return r
}

func (b *bundle) refunded(members string) refund {
	b.t.Helper()
	return b.refund(members).send(protocol.OperationSucceeded)
}

func (r refund) wantWaiting(holder refund) {
	b := r.b
	b.t.Helper()
	b.decideRepeats()
	if o, err := b.operator.GetOperation(b.ctx, r.ID); err != nil || o.Hold != "repeat" || o.Repeats != holder.ID {
		b.t.Fatalf("%+v, %v; want it to wait for %s", o, err, holder.ID)
	}
}

func (r refund) wantStopped(holder refund) {
	b := r.b
	b.t.Helper()
	b.decideRepeats()
	ops, err := b.worker.ReadOperations(b.ctx, []protocol.Lease{r.lease}, []protocol.OperationID{r.ID})
	if err != nil || len(ops) != 1 || ops[0].Status != protocol.OperationCancelled || ops[0].Repeats != holder.ID || string(ops[0].Result) != `{"ok": true}` {
		b.t.Fatalf("%+v, %v; want it stopped by %s", ops, err, holder.ID)
	}
}

func repeatViolations() []violation {
	// The violations share a database, so each has a tool of its own.
	call := func(b *bundle, tool, members string) refund {
		h := b.running()
		return h.refund(h.operation("refund", tool, oncePerInvoice, `{"invoice":1}`), members)
	}
	waiting := func(tool string) func(*bundle) spot {
		return func(b *bundle) spot { call(b, tool, ""); r := call(b, tool, ""); return r.spot(r.ID) }
	}
	return []violation{
		{code: "intent-unguarded", name: "released", make: waiting("released"), subject: "op", sql: []string{setOp(`hold = NULL`)}},
		{code: "intent-unguarded", name: "unregistered", make: waiting("unregistered"), subject: "op", sql: []string{`DELETE FROM leasehold.operation_intents` + ofOp}},
		{code: "repeat-sent", subject: "op", sql: []string{`UPDATE leasehold.operation_intents SET follows = NULL` + ofOp}, make: func(b *bundle) spot {
			r := b.refunded(following(b.refunded("")))
			return r.spot(r.ID)
		}},
		{code: "repeat-overdue", make: waiting("overdue"), subject: "op", sql: []string{
			`UPDATE leasehold.operation_intents SET created_at = now() - interval '1 hour', intent = 'free'` + ofOp,
		}},
	}
}

const oneByAccount = `{"class":"idempotency_key","query":true,"retention_ms":86400000,"max_request_ms":0,"resource_key":"/account"}`

// onResource registers one operation for each of the accounts.
func (h *held) onResource(tool string, accounts ...string) []store.NewOperation {
	h.b.t.Helper()
	var ops []store.NewOperation
	for i, account := range accounts {
		ops = append(ops, h.operation(fmt.Sprintf("s%d", i), tool, oneByAccount, fmt.Sprintf(`{"account":%s,"amount":%d}`, account, i)))
	}
	h.must(store.WritePlan, func(w *store.Write) { w.StepID, w.Operations = "s0", ops })
	return ops
}

var ada = store.Actor{Name: "ada", Reason: "looked at the provider"}

// sendToReview releases a reconciler's claim and sends the operation to manual review.
func (b *bundle) sendToReview(d store.Doubt) {
	b.t.Helper()
	r := resolutionOf(d, d.Claim, protocol.OperationUnknown, "", "unknown")
	r.Attention = "nobody can say"
	if err := b.conclude(r); err != nil {
		b.t.Fatal(err)
	}
}

// forPerson creates an unknown operation in manual review. Its run is cancelled unless live is
// true.
func (b *bundle) forPerson(capabilities string, live bool) (store.Doubt, store.ClaimedOperation, spot) {
	b.t.Helper()
	h, c, s := b.expiredClaim(capabilities)
	if !live {
		b.cancel(h.lease.RunID)
	}
	d := b.take(c.Tool)
	b.sendToReview(d)
	return d, c, s
}

// settle marks an unknown operation as compensated outside Leasehold.
func (b *bundle) settle(id protocol.OperationID) {
	b.t.Helper()
	b.noError(b.operator.SettleOperation(b.ctx, store.Settlement{OperationID: id, Revision: b.shown(id).Revision, External: "ticket 7", Actor: ada}))
}

// settled creates an unknown operation that an operator has marked as compensated.
func (b *bundle) settled() spot {
	b.t.Helper()
	d, _, s := b.forPerson(promiseless, true)
	b.settle(d.Claim.OperationID)
	return s
}

const promiseless = `{"class":"none","max_request_ms":0}`
