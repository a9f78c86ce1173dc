package sending

import (
	"time"

	"golang.org/x/time/rate"

	"github.com/leasehold/leasehold/pkg/tools"
)

// soonest bounds how often a limited tool is looked at: a thousand calls a
// second are claimed ten at a time, not one by one.
const soonest = 10 * time.Millisecond

// pace is the rate of one tool. It says how many calls may start now and never
// makes one wait: what had to wait after its claim would do so while the claim
// runs out.
type pace struct {
	limiter *rate.Limiter
	look    time.Duration
	// since is when the rate began to hold the tool back; zero if it does not.
	since time.Time
}

func newPace(r tools.Rate) *pace {
	r = r.WithDefaults()
	whole := time.Duration(float64(r.Burst) / r.PerSecond * float64(time.Second))
	return &pace{
		limiter: rate.NewLimiter(rate.Limit(r.PerSecond), r.Burst),
		look:    min(soonest, whole),
	}
}

// room is how many calls may start now.
func (p *pace) room(now time.Time) int { return max(0, int(p.limiter.TokensAt(now))) }

// next is how long it takes until one more may.
func (p *pace) next(now time.Time) time.Duration {
	missing := 1 - p.limiter.TokensAt(now)
	wait := time.Duration(missing / float64(p.limiter.Limit()) * float64(time.Second))
	return max(wait, p.look)
}

// start counts a call, whether there was room for it or not.
func (p *pace) start(now time.Time) { p.limiter.ReserveN(now, 1) }
