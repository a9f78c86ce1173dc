package dispatcher

import (
	"context"

	"github.com/leasehold/leasehold/pkg/internal/sending"
	"github.com/leasehold/leasehold/pkg/store"
)

// maxExchange bounds the claim that shares a reply with 100 outcomes. The reply must fit the
// socket buffer, or a frozen dispatcher would keep its locks.
const maxExchange = 50

// exchanger returns a function that stores results together with a claim, if one is due. That
// function returns nil if the results have yet to be stored. Claims end with ctx.
func (d *Dispatcher) exchanger(ctx context.Context, in sending.Intake, flights *sending.Flights) func([]result) []store.OperationOutcome {
	// A wrapper that embeds the store expects its own CompleteOperations and ClaimOperations to be called.
	st, ok := d.store.(*store.Store)
	in.Batch = min(in.Batch, maxExchange)
	return func(batch []result) (outcomes []store.OperationOutcome) {
		if !ok {
			return nil
		}
		for _, r := range batch {
			if r.frees {
				d.slots.Release(r.tool)
			}
		}
		in.TryWith(ctx, func(ctx context.Context, offer map[string]int) (map[string]int, error) {
			return d.claim(ctx, offer, flights, func(ctx context.Context, r store.ClaimRequest) (claimed []store.ClaimedOperation, err error) {
				outcomes, claimed, err = st.CompleteAndClaim(ctx, plain(batch), r)
				return claimed, err
			})
		})
		return outcomes
	}
}
