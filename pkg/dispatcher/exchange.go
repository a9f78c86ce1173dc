package dispatcher

import (
	"context"

	"github.com/leasehold/leasehold/pkg/internal/sending"
	"github.com/leasehold/leasehold/pkg/store"
)

// maxExchange bounds the claim that shares a reply with 100 outcomes. The reply must fit the
// socket buffer, or a frozen dispatcher would keep its locks.
const maxExchange = 50

// exchange stores results together with a claim, if one is due. It returns nil outcomes if the
// results have yet to be stored. got counts the claimed operations of each tool.
type exchange func([]result) (outcomes []store.OperationOutcome, got map[string]int)

// exchanger returns the dispatcher's exchange. Its claims end with ctx.
func (d *Dispatcher) exchanger(ctx context.Context, in sending.Intake, flights *sending.Flights) exchange {
	in.Batch = min(in.Batch, maxExchange)
	return func(batch []result) (outcomes []store.OperationOutcome, got map[string]int) {
		if d.store.unwrapped == nil {
			return nil, nil
		}
		var released []string
		for _, r := range batch {
			if r.frees {
				released = append(released, r.tool)
			}
		}
		in.TryWith(ctx, released, func(ctx context.Context, offer map[string]int) (_ map[string]int, err error) {
			got, err = d.claim(ctx, offer, flights, func(ctx context.Context, r store.ClaimRequest) (claimed []store.ClaimedOperation, err error) {
				outcomes, claimed, err = d.store.unwrapped.CompleteAndClaim(ctx, plain(batch), r)
				return claimed, err
			})
			return got, err
		})
		return outcomes, got
	}
}
