package ledgertest

import (
	"fmt"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// Blocked creates a run that is blocked because its code has renamed a step.
func (s *Scene) Blocked() protocol.RunID {
	s.t.Helper()
	ctx := s.t.Context()
	created, err := s.Operator.CreateTasks(ctx, store.Actor{Name: "test"}, []store.NewTask{{TaskID: "blocked-order", Workflow: "order"}})
	if err != nil {
		s.t.Fatal(err)
	}
	a, err := s.Worker.AcquireLease(ctx, created[0].RunID, protocol.NewOwner(), LeaseTTL, "test")
	if err != nil {
		s.t.Fatal(err)
	}
	if r := s.Worker.Commit(ctx, store.Write{
		Lease: a.Lease, Expected: a.Revision, Call: protocol.NewCallID(), TTL: LeaseTTL, Kind: store.WritePark, Wait: store.Wait{Timeout: time.Hour},
		Payload: fmt.Appendf(nil, `{"since": %q, "blocked": {"reason": "a recorded call was skipped",
			"recorded": "Call \"charge\" to pay", "requested": "Call \"payment\" to pay"}}`, time.Now().Format(time.RFC3339)),
	}); r.Err != nil {
		s.t.Fatal(r.Err)
	}
	return a.Lease.RunID
}
