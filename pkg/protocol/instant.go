package protocol

import "time"

// Instant is a local clock reading for measuring elapsed time. It is meaningless
// on another machine.
type Instant struct {
	mono time.Time
	boot time.Duration
}

// Now returns the current instant.
func Now() Instant { return Instant{mono: time.Now(), boot: sinceBoot()} }

// Elapsed returns the time since i, using the larger of the monotonic clock and,
// on Linux, CLOCK_BOOTTIME, which includes system suspend. Neither counts a pause
// that a hypervisor hides.
func (i Instant) Elapsed() time.Duration { return i.elapsed(Now()) }

// elapsed is how long before now i was. To ask the clock once for several instants is
// cheaper, and compares them at one moment.
func (i Instant) elapsed(now Instant) time.Duration {
	return max(now.mono.Sub(i.mono), now.boot-i.boot)
}
