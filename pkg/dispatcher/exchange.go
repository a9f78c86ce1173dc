package dispatcher

import (
	"context"

	"github.com/leasehold/leasehold/pkg/internal/sending"
	"github.com/leasehold/leasehold/pkg/store"
)

// maxExchange is the most operations that an exchange claims. The database's response holds those operations and the
// outcomes of up to 100 results. It must fit in the socket buffer, or PostgreSQL would block on sending it to a frozen
// dispatcher while the transaction holds its locks.
const maxExchange = 50

// exchange stores results and claims more operations in one transaction, if a claim is due. It
// returns nil outcomes if the caller must still store the results. got counts the claimed
// operations of each tool.
type exchange func([]result) (outcomes []store.OperationOutcome, got map[string]int)

// newExchange returns the dispatcher's exchange. It stops claiming when ctx ends.
func (d *Dispatcher) newExchange(ctx context.Context, in sending.Intake, calls *sending.CallGroup) exchange {
	in.Batch = min(in.Batch, maxExchange)
	return func(items []result) (outcomes []store.OperationOutcome, got map[string]int) {
		// A wrapper, even one that embeds *store.Store, expects calls of its own CompleteOperations and ClaimOperations.
		unwrapped, ok := d.store.(*store.Store)
		if !ok {
			return nil, nil
		}
		var released []string
		for _, r := range items {
			if r.frees {
				released = append(released, r.tool)
			}
		}
		// ClaimGroups may claim several times, once for each tool of a pattern. Only the first claim stores the results.
		exchanged := false
		claim := func(ctx context.Context, offer map[string]int) (map[string]int, error) {
			if exchanged {
				return d.claim(ctx, offer, calls, d.store.ClaimOperations)
			}
			exchanged = true
			var err error
			got, err = d.claim(ctx, offer, calls, func(ctx context.Context, r store.ClaimRequest) (claimed []store.ClaimedOperation, err error) {
				outcomes, claimed, err = unwrapped.CompleteAndClaim(ctx, storeResults(items), r)
				return claimed, err
			})
			return got, err
		}
		in.TryWith(ctx, released, func(ctx context.Context, offer map[string]int) (map[string]int, error) {
			return sending.ClaimGroups(ctx, d.tools, offer, in.Find, claim)
		})
		return outcomes, got
	}
}
