package spec

import "time"

// tick is the unit of time, and the usual length of a claim.
const tick = time.Minute

// timer counts the ticks until a deadline. No state holds an instant, so the model needs no bound on time.
type timer int8

// never is a timer that does not run.
const never timer = 127

func (t timer) duration() time.Duration { return time.Duration(t) * tick }

// ticks rounds a duration to a timer.
func ticks(d time.Duration) timer { return timer(max(d, 0).Round(tick) / tick) }

// elapse lets one tick pass.
func elapse(timers ...*timer) {
	for _, left := range timers {
		if *left > 0 && *left != never {
			*left--
		}
	}
}
