package ledgertest

import (
	"encoding/json"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

// Doubt creates an unknown operation that got no response and needs manual review.
func (s *Scene) Doubt(tool string, c tools.Capabilities, body string) protocol.OperationID {
	s.t.Helper()
	id := s.Plan(tool, c, body)[0]
	ctx := s.t.Context()
	claims, err := s.Dispatcher.ClaimOperations(ctx, store.ClaimRequest{
		Owner: protocol.NewOwner(), Slots: map[string]int{tool: 10}, TTL: 20 * time.Millisecond,
	})
	if err != nil || len(claims) != 1 {
		s.t.Fatalf("claim %s: %d, %v", tool, len(claims), err)
	}
	s.Until("the claim's end", func() bool {
		_, err := s.Reconciler.ExpireClaims(ctx, 10)
		return err == nil && s.Status(id) == protocol.OperationUnknown
	})
	var doubts []store.Doubt
	s.Until("the doubt", func() bool {
		doubts, err = s.Reconciler.TakeDoubts(ctx, protocol.NewOwner(), map[string]int{tool: 10}, time.Minute)
		return err == nil && len(doubts) == 1
	})
	d := doubts[0]
	out, err := s.Reconciler.ResolveOperations(ctx, []store.Resolution{{
		Claim: d.Claim, Call: protocol.NewCallID(), Digest: d.Digest, Status: protocol.OperationUnknown, Basis: "unknown",
		Evidence:  json.RawMessage(`{"error":"read: connection reset by peer","bytes_sent":214,"status":0}`),
		Attention: "no response, and the tool is not idempotent",
	}})
	if err != nil || out[0].Err != nil {
		s.t.Fatalf("leave to a person: %v %+v", err, out)
	}
	return id
}

// Succeed claims a tool's prepared operations and records them as succeeded.
func (s *Scene) Succeed(tool string) {
	s.t.Helper()
	ctx := s.t.Context()
	claims, err := s.Dispatcher.ClaimOperations(ctx, store.ClaimRequest{
		Owner: protocol.NewOwner(), Slots: map[string]int{tool: 100}, TTL: time.Minute,
	})
	if err != nil {
		s.t.Fatal(err)
	}
	for _, c := range claims {
		out, err := s.Dispatcher.CompleteOperations(ctx, []store.OperationResult{{
			Claim: c.Claim, Call: protocol.NewCallID(), Digest: c.Digest, Status: protocol.OperationSucceeded, RemoteID: "ch_77",
			Result: json.RawMessage(`{"id":"ch_77","paid":true,"amount":12345678901234567890}`), Basis: "succeeded",
			Evidence: json.RawMessage(`{"status":200}`),
		}})
		if err != nil || out[0].Err != nil {
			s.t.Fatalf("complete: %v %+v", err, out)
		}
	}
}
