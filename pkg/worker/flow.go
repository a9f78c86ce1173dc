package worker

import (
	"math"
	"time"
)

// flow is a moving average of a rate of calls. The rate is fast if it is at least Config.Slots calls per ParkAfter. At that
// rate, finishing calls free the slots sooner than parking after ParkAfter would.
type flow struct {
	parkAfter time.Duration
	slots     int
	// level is the rate at the last add, scaled so that 1 is the threshold for fast.
	level float64
	at    time.Time
}

// add counts calls. The level is capped, so that any flow stops being fast within half of ParkAfter without calls.
func (f *flow) add(calls int) {
	f.level = min(f.current()+2*float64(calls)/float64(f.slots), math.E)
	f.at = time.Now()
}

func (f *flow) isFast() bool { return f.current() >= 1 }

func (f *flow) current() float64 {
	return f.level * math.Exp(-2*time.Since(f.at).Seconds()/f.parkAfter.Seconds())
}
