package store_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/tool/rules"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// sendWith is startSender for a process whose report does not stay live.
func (b *bundle) sendWith(s rules.Sender) { b.startSender("reconciler", s.Contract, s).again(0) }

// startSender reports a sender of the tool pay, and gives its settings to the dispatcher and the reconciler.
func (b *bundle) startSender(role, name string, s rules.Sender) reporter {
	s.Protects = append([]rules.Field{}, s.Protects...)
	p := b.reportAs(name, rules.Report{
		Role: role, Tools: toolRules{"pay": {Sender: s.Contract, Paths: s.Paths, Protected: s.Protects}}, Senders: map[string]rules.Sender{"pay": s},
	})
	b.dispatcher.SetSenders(p.Senders)
	b.reconciler.SetSenders(p.Senders)
	return p
}

func TestDispatcherThatCouldFailRunsAwaitsTheOldestOne(t *testing.T) {
	t.Parallel()
	for name, newer := range map[string]rules.Sender{
		"path": {Contract: "a", Paths: rules.Paths{Call: "new"}},
		"mask": {Contract: "a", Paths: rules.Paths{Call: "old"}, Protects: []rules.Field{{Part: "result", Field: "/id", Action: "mask"}}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			older := b.startSender("dispatcher", "older", rules.Sender{Contract: "a", Paths: rules.Paths{Call: "old"}})
			b.startSender("dispatcher", "newer", newer)
			op := b.running().plan("s", "pay", keyed)
			b.wantClaimed("pay")
			older.again(0)
			b.wantClaimed("pay", op.ID)
		})
	}
}

func TestOldStrayDoesNotDisplaceARestartedFleet(t *testing.T) {
	t.Parallel()
	b := setup(t)
	stray := b.startSender("dispatcher", "stray", rules.Sender{Contract: "a", Paths: rules.Paths{Call: "wrong"}})
	s := rules.Sender{Contract: "a", Paths: rules.Paths{Call: "right"}}
	b.startSender("reconciler", "reconciler", s)
	right := b.startSender("dispatcher", "right", s)
	op := b.running().plan("s", "pay", keyed)
	b.dispatcher.SetSenders(stray.Senders)
	b.wantClaimed("pay")
	b.dispatcher.SetSenders(right.Senders)
	b.wantClaimed("pay", op.ID)
}

func TestReconcilerLeavesACallToOneWithItsPaths(t *testing.T) {
	t.Parallel()
	b := setup(t)
	s := rules.Sender{Contract: "a", Paths: rules.Paths{Call: "right"}, Capabilities: []byte(keyed)}
	b.startSender("dispatcher", "sender", s)
	right := b.startSender("reconciler", "right", s)
	b.unknown(b.running(), "pay", keyed, "unknown")
	s.Paths.Call = "wrong"
	b.startSender("reconciler", "stray", s)
	b.asSuperuser(`UPDATE leasehold.tool_operations SET next_attempt_at = now()`)
	if taken, err := b.reconciler.TakeDoubts(b.ctx, protocol.NewOwner(), map[string]int{"pay": 1}, ttl); err != nil || len(taken) > 0 {
		t.Errorf("the stray has taken %+v: %v", taken, err)
	}
	if differ := b.fleetRules().Differences; len(differ) != 1 || differ[0].Process != "stray" {
		t.Errorf("these differ: %v", differ)
	}
	b.reconciler.SetSenders(right.Senders)
	_, err := b.reconciler.GrantResend(b.ctx, b.take("pay").Claim, protocol.NewCallID(), ttl)
	b.noError(err)
}

func TestResendAndAbsenceNeedTheirPathsAndTheMoreCarefulDurations(t *testing.T) {
	t.Parallel()
	same := rules.Paths{Call: "c", Query: "q"}
	for name, c := range map[string]struct {
		contract        string
		paths           rules.Paths
		from, to        string
		resends, proves bool
	}{
		"the same":                   {"a", same, "", "", true, true},
		"another call path":          {"a", rules.Paths{Call: "x", Query: "q"}, "", "", false, false},
		"another query":              {"b", rules.Paths{Call: "c", Query: "x"}, "", "", true, false},
		"a reconciler of protocol 4": {"a", rules.Paths{}, "", "", true, true},
		"a retention that has ended": {"a", same, "86400000", "1", false, true},
		"a longer max_request":       {"a", same, `"max_request_ms":0`, `"max_request_ms":3600000`, false, false},
		"a longer settle":            {"a", same, `"query"`, `"settle_ms":3600000,"query"`, true, false},
		"no absence_is_proof":        {"a", same, `"absence_is_proof":true,`, "", true, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			for _, resend := range []bool{true, false} {
				b.sendWith(rules.Sender{Contract: "a", Paths: same, Capabilities: []byte(provesAbsence)})
				b.unknown(b.running(), "pay", provesAbsence, "unknown")
				b.sendWith(rules.Sender{Contract: c.contract, Paths: c.paths, Capabilities: []byte(strings.Replace(provesAbsence, c.from, c.to, 1))})
				taken := b.take("pay")
				if resend {
					if _, err := b.reconciler.GrantResend(b.ctx, taken.Claim, protocol.NewCallID(), ttl); (err == nil) != c.resends {
						t.Errorf("resend: %v", err)
					}
				} else if err := b.conclude(resolutionOf(taken, taken.Claim, protocol.OperationFailedFinal, "query", "absent")); (err == nil) != c.proves {
					t.Errorf("absence: %v", err)
				}
			}
		})
	}
}

func TestSurvivorDoesNotPassOnItsKeyAtAnotherPath(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.sendWith(rules.Sender{Contract: "a", Paths: rules.Paths{Call: "old"}, Capabilities: []byte(keyed)})
	op := b.running().plan("s", "pay", keyed)
	b.loseHistory()
	b.sendWith(rules.Sender{Contract: "a", Paths: rules.Paths{Call: "new"}, Capabilities: []byte(keyed)})
	b.wantClaimed("pay")
	b.wantHolds("failover", op.ID)
}
