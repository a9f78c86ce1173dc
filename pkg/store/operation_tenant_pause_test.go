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
