package store_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// The model in test/property/spec covers when a renewal is refused, and which late responses count.

const resumable = `{"class":"deterministic_id","key_checked_first":true,"on_cancel":"complete","max_request_ms":0,"heartbeat_ms":60000}`

func (b *bundle) renewClaim(c protocol.Claim, progress string) dbquery.Renewal {
	b.t.Helper()
	r, err := dbquery.RenewClaim(b.ctx, b.dispatcher, c, ttl, json.RawMessage(progress))
	b.noError(err)
	return r
}

// crash ends an attempt without a result, as if its claim or grant had expired.
func (b *bundle) crash(id protocol.OperationID) {
	b.t.Helper()
	b.plant(spot{}, fmt.Sprintf(`UPDATE leasehold.tool_operations SET last_send_until = now(), next_attempt_at = now(),
		reconcile_until = CASE status WHEN 'unknown' THEN now() END, dispatch_until = CASE status WHEN 'dispatching' THEN now() END
		WHERE operation_id = '%s'`, id))
	b.asSuperuser(`SELECT leasehold.expire_claims(100)`)
}

func TestRenewalStoresProgressAndSaysWhetherTheCallIsWanted(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h, c, _ := b.claimed(resumable, ttl)
	const progress = `{"after":"a\u0000"}`
	changedAt := func() string { return b.text(`SELECT progress_at::text FROM leasehold.tool_operations`) }
	b.renewClaim(c.Claim, progress)
	first := changedAt()
	for _, sent := range []string{"", progress} {
		if r := b.renewClaim(c.Claim, sent); !r.Wanted || r.Progress != progress || changedAt() != first {
			t.Errorf("after sending %q: %+v, changed at %s and %s", sent, r, first, changedAt())
		}
	}
	if _, err := dbquery.RenewClaim(b.ctx, b.dispatcher, c.Claim, ttl, json.RawMessage(strings.Repeat("1", 1025))); !errors.Is(err, protocol.ErrInvalid) {
		t.Errorf("1,025 bytes: %v", err)
	}
	b.cancel(h.lease.RunID)
	if b.renewClaim(c.Claim, "").Wanted {
		t.Error("the call of a cancelled run is wanted")
	}

	h, c, _ = b.claimed(resumable, ttl)
	b.asSuperuser(`SELECT leasehold.cancel_keeping_effects(leasehold.run_task($1), gen_random_uuid(), 'ann', 'it is in use')`, h.lease.RunID.String())
	if r := b.renewClaim(c.Claim, ""); !r.Wanted || !r.Stopped {
		t.Errorf("a call whose effect is kept: %+v", r)
	}
	b.requireHealthy()
}

func TestOnlyTheHolderOfAClaimOrGrantRenewsIt(t *testing.T) {
	t.Parallel()
	b := setup(t)
	_, c, _ := b.claimed(resumable, ttl)
	wantRefused := func(what string, claim protocol.Claim, want error) {
		t.Helper()
		if _, err := dbquery.RenewClaim(b.ctx, b.reconciler, claim, ttl, json.RawMessage(`1`)); !errors.Is(err, want) {
			t.Errorf("%s: %v", what, err)
		}
	}
	id := c.Claim.OperationID
	wantRefused("another owner", protocol.Claim{OperationID: id, Owner: protocol.NewOwner(), Revision: c.Claim.Revision}, protocol.ErrClaimLost)
	wantRefused("another revision", protocol.Claim{OperationID: id, Owner: c.Claim.Owner}, protocol.ErrClaimLost)
	b.crash(id)
	d := b.take(c.Tool)
	wantRefused("a reservation", d.Claim, protocol.ErrClaimLost)
	grant := b.grantResend(d, ttl)
	b.noError(b.operator.SetGate(b.ctx, "no_dispatch", ann))
	wantRefused("no dispatch", grant, protocol.ErrGateClosed)
	if got := b.text(`SELECT coalesce(progress, 'none') FROM leasehold.tool_operations`); got != "none" {
		t.Errorf("a refused renewal has stored %s", got)
	}
}

func TestCallThatKeepsCrashingWaitsForAnOperator(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		advances, reports bool
		attempts          int
	}{"without progress": {false, false, 5}, "with progress": {true, false, 20}, "but not one that returns": {false, true, 25}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			_, first, _ := b.claimed(resumable, ttl)
			id, claim := first.Claim.OperationID, first.Claim
			var d store.Doubt
			for n := 1; n <= c.attempts; n++ {
				if n > 1 {
					claim = b.grantResend(d, ttl)
				}
				if c.advances {
					b.renewClaim(claim, fmt.Sprint(n))
				}
				if c.reports && n > 1 {
					b.resolve(d, claim, protocol.OperationUnknown, "", "unknown")
				}
				b.crash(id)
				d = b.take(first.Tool)
			}
			_, err := b.reconciler.GrantResend(b.ctx, d.Claim, protocol.NewCallID(), ttl)
			if c.reports {
				b.noError(err)
				return
			}
			b.resolve(d, d.Claim, protocol.OperationUnknown, "", "unknown")
			attention := b.text(`SELECT coalesce(attention, '') FROM leasehold.tool_operations`)
			if !errors.Is(err, protocol.ErrNotAllowed) || !strings.Contains(attention, "keep ending their process") {
				t.Fatalf("the next grant: %v; in the inbox with %q", err, attention)
			}
			b.noError(b.operator.AuthorizeResend(b.ctx, id, d.Claim.Revision, false, ann))
			b.grantResend(b.take(first.Tool), ttl)
			b.crash(id)
			b.grantResend(b.take(first.Tool), ttl) // the count has started again
		})
	}
}

func TestRenewedClaimSurvivesASwitchoverButNoLoss(t *testing.T) {
	t.Parallel()
	b := setup(t)
	_, c, _ := b.claimed(resumable, ttl)
	acknowledge := func(a store.Acknowledgement) {
		b.noError(b.operator.SetGate(b.ctx, "closed", ann))
		_, err := b.operator.AcknowledgeFailover(b.ctx, a)
		b.noError(err)
	}
	acknowledge(store.Acknowledgement{Seen: 1, Next: 2, By: ann})
	b.renewClaim(c.Claim, "")
	acknowledge(store.Acknowledgement{Seen: 2, Next: 3, Lost: true, By: ann})
	if _, err := dbquery.RenewClaim(b.ctx, b.dispatcher, c.Claim, ttl, nil); !errors.Is(err, protocol.ErrClaimLost) {
		t.Errorf("a renewal after a loss: %v", err)
	}
}

// The old database may have started or renewed an attempt just before it stopped, and this one knows nothing of that.
func TestResumableCallsWaitForTheHeartbeatAfterALoss(t *testing.T) {
	t.Parallel()
	b := setup(t)
	_, sent, _ := b.claimed(resumable, ttl)
	b.crash(sent.Claim.OperationID)
	unsent := b.running().plan("export", "export", resumable)
	b.loseHistory()
	b.releaseTool("")

	d := b.take(sent.Tool)
	if _, err := b.reconciler.GrantResend(b.ctx, d.Claim, protocol.NewCallID(), ttl); !errors.Is(err, protocol.ErrNotAllowed) || d.ResendAfter <= 0 {
		t.Errorf("a resend that should wait for %s: %v", d.ResendAfter, err)
	}
	b.wantClaimed("export")

	b.plant(spot{}, `UPDATE leasehold.lost_history SET acknowledged_at = now() - interval '1 minute', last_acknowledged_at = now() - interval '1 minute'`)
	b.grantResend(d, ttl)
	b.wantClaimed("export", unsent.ID)
}

func TestFirstRenewalIsTheResponseToAProbe(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.backlog("a", 0, 5, resumable)
	b.noError(b.dispatcher.PauseTenant(b.ctx, "pay", "a", time.Hour, "429"))
	b.noError(b.operator.ReleaseTool(b.ctx, "pay", ann))
	probes := append(b.claim("pay", 20, time.Minute), b.claim("pay", 20, time.Minute)...)
	if len(probes) != 1 {
		t.Fatalf("%d probes", len(probes))
	}
	b.renewClaim(probes[0].Claim, "")
	if got := b.claim("pay", 20, time.Minute); len(got) != 4 {
		t.Errorf("claimed %d calls while the probe works", len(got))
	}
}

func TestCancelEndsTheBackoffOfAResumableCall(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h, c, _ := b.claimed(resumable, ttl)
	b.crash(c.Claim.OperationID)
	b.asSuperuser(`UPDATE leasehold.tool_operations SET next_attempt_at = now() + interval '5 minutes'`)
	b.cancel(h.lease.RunID)
	if due := b.text(`SELECT (next_attempt_at <= now())::text FROM leasehold.tool_operations`); due != "true" {
		t.Error("the attempt that cleans up still waits for the backoff")
	}
}
