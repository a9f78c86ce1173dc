// Package loops paces the attempts and the log lines of loops that poll or retry.
package loops

import (
	"context"
	"time"
)

// RenewBatch is the most leases that a worker's renewal loop sends in one database call. The lease
// timings that `leasehold size` recommends depend on it.
const RenewBatch = 300

// Sleep waits for d. It reports false if ctx ended first.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// ShouldLog reports whether to log the last of a number of consecutive failures. It selects the 1st,
// 2nd, 4th, 8th and so on, so that an outage stays visible without flooding the log.
func ShouldLog(failures int) bool { return failures > 0 && failures&(failures-1) == 0 }
