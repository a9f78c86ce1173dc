package sending

import (
	"time"

	"golang.org/x/time/rate"

	"github.com/leasehold/leasehold/pkg/internal/batch"
	"github.com/leasehold/leasehold/pkg/tools"
)

// toolRate is the rate limit of one tool. It limits how many operations are claimed, and never
// delays a call: the claim could expire during that delay.
type toolRate struct {
	limiter *rate.Limiter
	// minInterval is the shortest wait for the next claim once the rate limit is reached. The wait lets tokens
	// accumulate: at 1,000 calls per second, operations are claimed ten at a time instead of singly.
	minInterval time.Duration
	// since is when the limit began to block the tool, or zero if it is not blocked.
	since time.Time
}

func newToolRate(r tools.Rate) *toolRate {
	r = r.WithDefaults()
	refill := time.Duration(float64(r.Burst) / r.PerSecond * float64(time.Second))
	return &toolRate{
		limiter:     rate.NewLimiter(rate.Limit(r.PerSecond), r.Burst),
		minInterval: min(batch.ShortDelay, refill),
	}
}

// room returns how many calls may start now.
func (t *toolRate) room(now time.Time) int { return max(0, int(t.limiter.TokensAt(now))) }

// next returns the time until another call may start.
func (t *toolRate) next(now time.Time) time.Duration {
	missing := 1 - t.limiter.TokensAt(now)
	wait := time.Duration(missing / float64(t.limiter.Limit()) * float64(time.Second))
	return max(wait, t.minInterval)
}

// start counts a call, even one that exceeds the limit.
func (t *toolRate) start(now time.Time) { t.limiter.ReserveN(now, 1) }
