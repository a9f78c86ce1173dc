package reconciler

import (
	"context"

	"github.com/leasehold/leasehold/pkg/internal/sending"
)

// endingSlots is the number of extra slots of each resumable tool.
const endingSlots = 4

// claimEnding runs the claim loop for resumable calls that only have to hear that they are unwanted. Endless calls can fill a
// tool's usual slots for ever, so these get extra ones. The loop makes no query while the usual slots have room.
func (r *Reconciler) claimEnding(ctx context.Context, calls *sending.CallGroup) {
	slots := sending.NewResumableSlots(r.tools, endingSlots)
	if slots == nil {
		return
	}
	sending.Intake{
		Slots: slots, Batch: r.cfg.Batch, Poll: r.cfg.Poll, Full: r.backlogFull, Beat: func() {}, Logger: r.log,
		Limit: func(tool string) int {
			if r.slots.Full(tool) {
				return endingSlots
			}
			return 0
		},
		Claim: func(ctx context.Context, offer map[string]int) (map[string]int, error) {
			return r.claim(ctx, r.store.TakeEndingDoubts, slots, offer, calls)
		},
	}.Run(ctx)
}
