// Package backoff computes exponential retry delays with jitter.
//
// Every delay is positive and at most its limit, for any attempt number. The upper bound never
// shrinks from one attempt to the next. Jitter spreads the retries of processes that failed at the
// same time. The package keeps no state: the caller supplies the attempt number, usually from the
// ledger, so a restart does not reset the delay.
//
// Because of jitter, a delay can be shorter than the previous one. The package does not sleep.
package backoff

import (
	"math/rand/v2"
	"time"
)

// minDelay stops a base of zero from causing a busy loop.
const minDelay = time.Millisecond

// Rand returns a uniform number in [0, n) for n > 0. math/rand/v2.Int64N is one.
type Rand func(n int64) int64

// Bound returns the upper bound of the delay after attempt: base, doubled for each attempt after
// the first, and at most limit.
func Bound(base, limit time.Duration, attempt int) time.Duration {
	limit = max(limit, minDelay)
	bound := min(max(base, minDelay), limit)
	// Doubling stops at the limit, so it cannot overflow for any attempt.
	for ; attempt > 1 && bound < limit; attempt-- {
		if bound > limit/2 {
			return limit
		}
		bound *= 2
	}
	return bound
}

// Delay returns the delay after the given attempt, counted from 1. It is between half of Bound and
// Bound.
//
// The fixed half gives the failed service time to recover. The random half separates callers that
// failed together.
func Delay(base, limit time.Duration, attempt int) time.Duration {
	return DelayFrom(rand.Int64N, base, limit, attempt)
}

// DelayFrom is like Delay but uses r for random numbers.
func DelayFrom(r Rand, base, limit time.Duration, attempt int) time.Duration {
	bound := Bound(base, limit, attempt)
	half := bound / 2
	return half + time.Duration(r(int64(bound-half))) + 1
}

// Spread returns period plus or minus up to a quarter. Loops that wait a new Spread after each pass
// drift apart, whereas tickers that start together stay synchronized.
func Spread(period time.Duration) time.Duration {
	return SpreadFrom(rand.Int64N, period)
}

// SpreadFrom is like Spread but uses r for random numbers.
func SpreadFrom(r Rand, period time.Duration) time.Duration {
	period = max(period, minDelay)
	return period - period/4 + time.Duration(r(int64(period/2)))
}
