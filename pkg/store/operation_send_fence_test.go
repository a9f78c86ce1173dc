package store_test

import (
	"errors"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// The searches of a claim repeat some of the fence's conditions, so this calls start_claims directly.
func TestSendFenceDecidesEveryFirstSend(t *testing.T) {
	t.Parallel()
	b := setup(t)
	const (
		hold         = `INSERT INTO leasehold.operation_holds VALUES ($1, 'failover', now() + interval `
		setOperation = `UPDATE leasehold.tool_operations SET `
		itself       = ` WHERE operation_id = $1`
		claim        = `SELECT count(*)::text FROM leasehold.start_claims('owner', ROW(ARRAY[$1], '{x}', '{epoch}', '{}'), '{}', NULL, '30 s', clock_timestamp())`
	)
	for _, tt := range []struct{ name, change, claimed string }{
		{"approved", setOperation + `approved_until = now() + interval '1 h'` + itself, "1"},
		{"approval expired", setOperation + `approved_until = now()` + itself, "0"},
		{"held since its registration", setOperation + `hold = 'approval'` + itself, "0"},
		{"hold starts during the claim", hold + `'20 s')`, "0"},
		{"hold starts after the claim", hold + `'1 h')`, "1"},
		{"claimed", claim, "0"},
		{"cancelled", setOperation + `status = 'cancelled', revision = 1` + itself, "0"},
	} {
		op := b.running().plan("s", "pay", keyed)
		b.asSuperuser(tt.change, string(op.ID))
		if got := b.text(claim, string(op.ID)); got != tt.claimed {
			t.Errorf("%s: claimed %s, want %s", tt.name, got, tt.claimed)
		}
	}
	op := b.running().plan("s", "pay", `{"class":"none","on_cancel":"complete"}`)
	b.plant(spot{}, `UPDATE leasehold.agent_runs SET deadline = now()`)
	if b.text(claim, string(op.ID)) != "0" {
		t.Error("claimed after the run's deadline")
	}
}

// TestResendIsGrantedOnlyIfItCannotDuplicateAnEffect has the rows that depend on the tool's class.
func TestSendFenceRefusesResendsThatTheKeyWouldAllow(t *testing.T) {
	t.Parallel()
	b := setup(t)
	for tool, change := range map[string]string{
		"free":    `SELECT $1::text`,
		"held":    `SELECT leasehold.add_hold($1, 'failover')`,
		"settled": `UPDATE leasehold.tool_operations SET settled_at = now() WHERE operation_id = $1`,
		"paused":  `INSERT INTO leasehold.tool_state VALUES ('paused', now() + interval '1 h', $1)`,
		"called-back": `SELECT leasehold.receive_callback($1, o.run_id, o.tool_name, NULL, 'succeeded', NULL, '{}', '{}', 'm')
			FROM leasehold.tool_operations o WHERE o.operation_id = $1`,
	} {
		id := b.unknown(b.running(), tool, keyed, "unknown")
		taken := b.take(tool)
		b.asSuperuser(change, string(id))
		_, err := b.reconciler.GrantResend(b.ctx, taken.Claim, protocol.NewCallID(), ttl)
		if (tool == "free") != (err == nil) || err != nil && !errors.Is(err, protocol.ErrNotAllowed) {
			t.Errorf("%s: %v", tool, err)
		}
	}
}

func TestEachHoldIsLiftedOnItsOwn(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	const byAmount = `{"class":"none","intent_key":"/amount"}`
	before, first, second := h.needingApproval("before"), h.plan("first", "pay", byAmount), h.plan("second", "pay", byAmount)
	b.loseHistory()
	after, approved := h.needingApproval("after"), h.needingApproval("approved")
	b.wantHolds("approval failover", before.ID, after.ID)
	b.wantHolds("failover intent", second.ID)
	b.noError(b.operator.ApproveOperation(b.ctx, approvalOf(approved)))
	b.noError(b.operator.ApproveOperation(b.ctx, approvalOf(approved)))
	b.wantHolds("failover", approved.ID)
	amended, err := b.operator.AmendOperation(b.ctx, store.Amendment{OperationID: after.ID, Digest: after.Digest, Request: []byte(`{"n":2}`), Actor: ann})
	b.noError(err)

	// Protocol 3 replaced a step's hold with this one.
	older := h.plan("older", "pay", classNone)
	b.asSuperuser(`DELETE FROM leasehold.operation_holds WHERE operation_id = $1`, string(older.ID))

	b.releaseTool("")
	b.wantHolds("approval", before.ID, amended, older.ID)
	b.wantHolds("intent", second.ID)
	b.wantClaimed("pay", approved.ID, first.ID)
}
