package store_test

import (
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func (b *bundle) reports(code string) bool {
	b.t.Helper()
	return slices.ContainsFunc(b.findings("auditor"), func(f store.Finding) bool { return f.Code == code && f.Total > 0 })
}

// A blocked run stops before it sends anything that its journal does not have.
func TestDoctorReportsNoSkippedEffectOfACancelledBlockedRun(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h, c, _ := b.claimed(keyed, ttl)
	b.finish(c, protocol.OperationSucceeded)
	h.must(store.WritePark, func(w *store.Write) {
		w.Wait.Timeout = time.Hour
		w.Payload = []byte(`{"blocked": {"reason": "a recorded call was skipped", "recorded": "Call \"charge\"", "requested": "Call \"pay\""}}`)
	})
	b.cancel(h.lease.RunID)
	if b.reports("skipped-effect") {
		t.Error("doctor reports a skipped effect")
	}
}

// cancellation is an unknown operation whose tool has been asked to cancel it.
type cancellation struct {
	*bundle

	sent  store.ClaimedOperation
	taken store.Doubt
	grant protocol.Claim
}

func (b *bundle) askedToCancel() cancellation {
	b.t.Helper()
	d, c, _ := b.abandoned(`{"class":"operation_query","query":true,"cancel":true,"on_cancel":"cancel","max_request_ms":0}`)
	grant, err := b.reconciler.GrantCancel(b.ctx, d.Claim, protocol.NewCallID(), time.Second)
	b.noError(err)
	return cancellation{b, c, d, grant}
}

// inconclusive ends the cancellation's round without a verdict.
func (c cancellation) inconclusive() {
	c.t.Helper()
	r := resolutionOf(c.taken, c.grant, protocol.OperationUnknown, "", "unknown")
	r.NextAttempt = time.Millisecond
	c.noError(c.conclude(r))
}

// failByOperator waits until no request can be in flight.
func (b *bundle) failByOperator(id protocol.OperationID) {
	b.t.Helper()
	b.until("the operator's decision", func() bool {
		return b.decide(store.Decision{OperationID: id, Revision: b.shown(id).Revision, Status: protocol.OperationFailedFinal, Actor: ann}) == nil
	})
}

func TestFailureAgainstEvidenceIsExcusedOnlyIfNoEffectStands(t *testing.T) {
	t.Parallel()
	const succeeded, failed = protocol.OperationSucceeded, protocol.OperationFailedFinal
	for name, c := range map[string]struct {
		history  func(b *bundle)
		reported bool
	}{
		"a success after an operator's decision, which is a contradiction": {history: func(b *bundle) {
			c, _ := b.decided()
			b.respondLate(c, succeeded)
		}},
		"a read": {history: func(b *bundle) {
			d, c, _ := b.abandoned(`{"class":"none","read_only":true,"max_request_ms":0}`)
			b.resolve(d, d.Claim, failed, "retry", "unknown")
			b.respondLate(c, succeeded)
		}},
		"an effect that an operator has removed": {history: func(b *bundle) {
			_, c, _ := b.expiredClaim(promiseless)
			b.respondLate(c, succeeded)
			b.settle(c.Claim.OperationID)
			b.failByOperator(c.Claim.OperationID)
		}},
		"a cancellation that its response confirms": {history: func(b *bundle) {
			c := b.askedToCancel()
			b.resolve(c.taken, c.grant, failed, "cancel", "rejected")
			b.respondLate(c.sent, succeeded)
		}},
		"a cancellation that a query confirms": {history: func(b *bundle) {
			c := b.askedToCancel()
			c.inconclusive()
			d := b.take(c.sent.Tool)
			b.resolve(d, d.Claim, failed, "query", "rejected")
			b.respondLate(c.sent, succeeded)
		}},
		"a cancellation that a callback confirms": {history: func(b *bundle) {
			c := b.askedToCancel()
			c.inconclusive()
			b.receive(b.callbackFor(c.sent, failed))
			d := b.take(c.sent.Tool)
			b.resolve(d, d.Claim, failed, "callback", "rejected")
			b.respondLate(c.sent, succeeded)
		}},
		"a query without a cancellation": {reported: true, history: func(b *bundle) {
			_, c, _ := b.expiredClaim(`{"class":"operation_query","query":true,"max_request_ms":0}`)
			d := b.take(c.Tool)
			b.resolve(d, d.Claim, failed, "query", "rejected")
			b.respondLate(c, succeeded)
		}},
		"an unconfirmed cancellation": {reported: true, history: func(b *bundle) {
			c := b.askedToCancel()
			c.inconclusive()
			b.respondLate(c.sent, succeeded)
			b.failByOperator(c.sent.Claim.OperationID)
		}},
		"a cancellation that came too late": {reported: true, history: func(b *bundle) {
			c := b.askedToCancel()
			d := b.take(c.sent.Tool)
			b.resolve(d, d.Claim, failed, "query", "rejected")
			c.sent.Claim = c.grant
			b.respondLate(c.sent, succeeded)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			c.history(b)
			if got := b.reports("failure-against-evidence"); got != c.reported {
				t.Errorf("reported: %t", got)
			}
		})
	}
}
