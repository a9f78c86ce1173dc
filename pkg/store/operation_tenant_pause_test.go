package store_test

import (
	"errors"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

func TestPausedTenantIsProbedWhileOthersAreServed(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.backlog("a", -1, 10, keyed)
	b.backlog("b", 0, 3, keyed)
	b.noError(b.dispatcher.PauseTenant(b.ctx, "pay", "a", time.Hour, "429"))
	b.noError(b.dispatcher.PauseTenant(b.ctx, "pay", "a", time.Millisecond, "shorter"))
	if got := b.claim("pay", 20, ttl); len(got) != 3 {
		t.Fatalf("claimed %d calls during the pause", len(got))
	}
	b.noError(b.operator.ReleaseTool(b.ctx, "pay", ann))
	for _, status := range []protocol.OperationStatus{protocol.OperationUnknown, protocol.OperationSucceeded} {
		probes := append(b.claim("pay", 20, ttl), b.claim("pay", 20, ttl)...)
		if len(probes) != 1 {
			t.Fatalf("%d probes", len(probes))
		}
		b.finish(probes[0], status)
	}
	if got := b.claim("pay", 20, ttl); len(got) != 8 {
		t.Errorf("claimed %d calls after a response", len(got))
	}
}

func TestPauseOfATenantStopsOnlyItsResends(t *testing.T) {
	t.Parallel()
	for tenant, want := range map[string]error{"a": protocol.ErrNotAllowed, "b": nil} {
		b := setup(t)
		b.backlog("a", 0, 1, keyed)
		refused := result(b.claim("pay", 1, ttl)[0], protocol.OperationUnknown)
		refused.Basis = "not_executed"
		b.complete(refused)
		b.noError(b.dispatcher.PauseTenant(b.ctx, "pay", tenant, time.Hour, "429"))
		if _, err := b.reconciler.GrantResend(b.ctx, b.take("pay").Claim, protocol.NewCallID(), ttl); !errors.Is(err, want) {
			t.Errorf("with %s paused: %v", tenant, err)
		}
	}
}

func TestHealthyTenantProbesAToolBeforeUrgentFailingOnes(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.backlog("x", -1, 3, keyed)
	b.backlog("y", -1, 3, keyed)
	b.backlog("g", 0, 1, keyed)
	b.asSuperuser(`INSERT INTO leasehold.tenant_pauses SELECT 'pay', t, now() - interval '1 minute', '503' FROM unnest('{x,y}'::text[]) t`)
	// One transaction has one time, so the claim comes exactly at the end of the tool's pause.
	b.asSuperuser(`DO $$ BEGIN INSERT INTO leasehold.tool_state VALUES ('pay', now(), '503');
	  PERFORM leasehold.claim_operations(gen_random_uuid()::text, '{pay}', '{1}', 60000, false, '{0}', '{}', '{}', '{}', '{0}', '{0}', '{0}', NULL, NULL, NULL, NULL, NULL); END $$`)
	if got := b.text(`SELECT left(operation_id, 1) FROM leasehold.tool_operations WHERE status = 'dispatching'`); got != "g" {
		t.Fatalf("tenant %s probes the tool", got)
	}
	b.asSuperuser(`UPDATE leasehold.tool_state SET paused_until = now() - interval '1 minute'`)
	if got := b.claimTenants(6); got != "xy" {
		t.Errorf("later probes: %q", got)
	}
}

func TestResumeBetweenTwoPausesEndsTheDelayOfRefusedCalls(t *testing.T) {
	t.Parallel()
	b := setup(t)
	id := b.backlog("a", 0, 1, keyed)[0]
	refused := result(b.claim("pay", 1, ttl)[0], protocol.OperationUnknown)
	refused.Basis, refused.NextAttempt = "not_executed", time.Hour
	b.complete(refused)
	b.noError(b.operator.ReleaseTool(b.ctx, "pay", ann))
	if got := b.take("pay").Claim.OperationID; got != id {
		t.Errorf("%s is due", got)
	}
}
