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

// elapsed returns the time from i to now. Callers share one clock reading among several instants,
// which is cheaper and keeps the results comparable.
func (i Instant) elapsed(now Instant) time.Duration {
	return max(now.mono.Sub(i.mono), now.boot-i.boot)
}
