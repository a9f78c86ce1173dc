package store_test

import (
	"errors"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

const repeatable = `{"class":"none","repeatable":true,"max_request_ms":3600000}`

func TestResendsGoOneAtATimeAfterAPause(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	var rounds []store.Doubt
	for _, step := range []string{"a", "b"} {
		h.plan(step, "put", repeatable)
		r := result(b.claim("put", 1, ttl)[0], protocol.OperationUnknown)
		r.Basis, r.Result, r.Evidence = "unknown", nil, []byte(`{"answered": true}`)
		_, err := b.dispatcher.CompleteOperations(b.ctx, []store.OperationResult{r})
		b.noError(err)
		rounds = append(rounds, b.take("put"))
	}
	b.noError(b.dispatcher.PauseTool(b.ctx, "put", time.Hour, "down"))
	b.asSuperuser(`UPDATE leasehold.tool_state SET paused_until = now()`)
	succeed := func() bool {
		succeed, err := dbquery.ResendsSucceed(b.ctx, b.dispatcher, "put", "default")
		b.noError(err)
		return succeed
	}

	probe := b.grantResend(rounds[0], ttl)
	b.asSuperuser(`UPDATE leasehold.resend_probes SET granted_at = now() - interval '1 minute'`)
	if _, err := b.reconciler.GrantResend(b.ctx, rounds[1].Claim, protocol.NewCallID(), ttl); !errors.Is(err, protocol.ErrNotAllowed) || succeed() {
		t.Errorf("a resend beside the probe: %v", err)
	}
	b.until("a recent success", func() bool {
		b.noError(dbquery.EndProbing(b.ctx, b.reconciler, probe))
		return succeed()
	})
	b.grantResend(rounds[1], ttl)

	b.resolve(rounds[0], probe, protocol.OperationSucceeded, "retry", "succeeded")
	if left, err := dbquery.InFlight(b.ctx, b.worker, probe.OperationID); err != nil || left < 30*time.Minute {
		t.Errorf("after the success, its first attempt can act for %s: %v", left, err)
	}
}
