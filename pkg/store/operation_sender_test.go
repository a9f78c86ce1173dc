package store_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/tool/rules"
	"github.com/leasehold/leasehold/pkg/protocol"
)

const provesAbsence = `{"class":"idempotency_key","query":true,"absence_is_proof":true,"retention_ms":86400000,"max_request_ms":0}`

// sendAs makes the bundle's further calls as a sender of the tool "pay".
func (b *bundle) sendAs(contract, capabilities string, protects ...rules.Field) reporter {
	b.t.Helper()
	p := b.reportAs(contract, rules.Report{
		Tools:   toolRules{"pay": {Sender: contract, Protected: protects}},
		Senders: map[string]rules.Sender{"pay": {Contract: contract, Capabilities: []byte(capabilities), Protects: append([]rules.Field{}, protects...)}},
	})
	b.dispatcher.SetSenders(p.Senders)
	b.reconciler.SetSenders(p.Senders)
	return p
}

func TestSenderWithOtherSettingsNeitherResendsNorProvesAbsence(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, first, second, capabilities, basis string
		relies                                   bool
	}{
		{"the same contract", "a", "a", provesAbsence, "unknown", true},
		{"another contract", "a", "b", provesAbsence, "unknown", false},
		{"nothing was executed", "a", "b", provesAbsence, "not_executed", true},
		{"only the worker has the key", "a", "a", classNone, "unknown", false},
		{"a shorter retention", "a", "a", strings.Replace(provesAbsence, "86400000", "43200000", 1), "unknown", true},
		{"a released dispatcher", "", "b", provesAbsence, "unknown", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			if c.first != "" {
				b.sendAs(c.first, c.capabilities)
			}
			id := b.unknown(b.running(), "pay", provesAbsence, c.basis)
			b.sendAs(c.second, c.capabilities)
			taken := b.take("pay")
			_, resent := b.reconciler.GrantResend(b.ctx, taken.Claim, protocol.NewCallID(), ttl)
			if (resent == nil) != c.relies || strings.Contains(string(taken.Capabilities), "idempotency_key") != c.relies {
				t.Fatalf("resend: %v, with the capabilities %s", resent, taken.Capabilities)
			}
			if c.relies {
				return
			}
			absent := b.conclude(resolutionOf(taken, taken.Claim, protocol.OperationFailedFinal, "query", "absent"))
			b.asSuperuser(`UPDATE leasehold.tool_operations SET reconcile_until = now()`)
			for _, err := range []error{absent, b.operator.AuthorizeResend(b.ctx, id, taken.Claim.Revision, false, ann)} {
				if !errors.Is(err, protocol.ErrNotAllowed) {
					t.Errorf("verdict or authorization: %v", err)
				}
			}
			b.noError(b.operator.AuthorizeResend(b.ctx, id, taken.Claim.Revision, true, ann))
			b.grantResend(b.take("pay"), ttl)
		})
	}
}

func TestSenderWithoutADataRuleTakesNoWorkOfTheTool(t *testing.T) {
	t.Parallel()
	b := setup(t)
	rule := rules.Field{Part: "result", Field: "/card", Action: "mask"}
	b.sendAs("a", keyed, rule)
	b.unknown(b.running(), "pay", keyed, "unknown")
	queued := b.running().plan("s", "pay", keyed)
	b.asSuperuser(`UPDATE leasehold.tool_operations SET next_attempt_at = now() WHERE status = 'unknown'`)
	b.sendAs("a", keyed)
	b.wantClaimed("pay")
	if taken, err := b.reconciler.TakeDoubts(b.ctx, protocol.NewOwner(), map[string]int{"pay": 1}, time.Second); err != nil || len(taken) > 0 {
		t.Errorf("took %d unknown operations: %v", len(taken), err)
	}
	b.sendAs("a", keyed, rule)
	b.wantClaimed("pay", queued.ID)
	b.take("pay")
}

func TestEachSenderAdoptsAnOmittedField(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.sendAs("a", keyed, rules.Field{Part: "result", Field: "/card", Action: "omit-from-logs"})
	b.unknown(b.running(), "pay", keyed, "unknown")
	queued := b.running().plan("s", "pay", keyed)
	p := b.sendAs("a", keyed)
	b.wantClaimed("pay")
	p.AdoptAsSender(false)
	b.wantClaimed("pay", queued.ID)
	b.take("pay")
}

func TestSurvivorPassesOnItsKeyOnlyUnderTheSurvivingContract(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.sendAs("a", keyed)
	first, second := b.running().plan("s", "pay", keyed), b.running().plan("s", "pay", keyed)
	b.loseHistory()
	if claimed := b.claim("pay", 1, ttl); len(claimed) != 1 || claimed[0].Claim.OperationID != first.ID {
		t.Fatalf("claimed %+v", claimed)
	}
	b.sendAs("b", keyed)
	b.wantClaimed("pay")
	b.wantHolds("failover", second.ID)
}
