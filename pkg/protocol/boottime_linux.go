package protocol

import (
	"time"

	"golang.org/x/sys/unix"
)

// sinceBoot returns the time since boot, including time spent suspended.
func sinceBoot() time.Duration {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &ts); err != nil {
		return 0 // a sandbox may forbid this clock; the monotonic clock still applies
	}
	return time.Duration(ts.Nano())
}
