//go:build !linux

package protocol

import "time"

// sinceBoot returns 0 on this platform, so only the monotonic clock applies.
func sinceBoot() time.Duration { return 0 }
