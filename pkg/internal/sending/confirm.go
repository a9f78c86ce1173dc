package sending

import (
	"context"
	"errors"
	"time"

	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// Confirm calls acquire to get a claim or grant. If the reply is lost, it calls
// acquire with repeat set until the database responds, ttl has passed or ctx ends.
//
// It retries because the claim may have committed, and would then count as an attempt.
// Giving up could put a request that was never sent into manual review.
func Confirm[T any](ctx context.Context, ttl time.Duration, acquire func(repeat bool) (T, error)) (T, error) {
	began := protocol.Now()
	got, err := acquire(false)
	if !errors.Is(err, protocol.ErrOutcomeUnknown) {
		return got, err
	}
	for n := 1; ; n++ {
		loops.Sleep(ctx, backoff.Delay(50*time.Millisecond, time.Second, n))
		got, err = acquire(true)
		definite := err == nil || errors.Is(err, protocol.ErrClaimLost) ||
			errors.Is(err, protocol.ErrNotAllowed) || errors.Is(err, protocol.ErrNotFound)
		if definite || ctx.Err() != nil || began.Elapsed() >= ttl {
			return got, err
		}
	}
}
