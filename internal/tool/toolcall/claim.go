package toolcall

import (
	"fmt"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
)

// LongestClaim is the database's limit for a claim or grant.
const LongestClaim = time.Hour

// Timeout returns the maximum duration of a call, or 0 if the tool's adapter declares none.
func Timeout(tool tools.Tool) time.Duration {
	if bounded, ok := tool.Adapter.(tools.Bounded); ok {
		return bounded.RequestTimeout()
	}
	return 0
}

// IsResumable reports whether the tool's claims are renewed while its calls work.
func IsResumable(tool tools.Tool) bool { return tool.Capabilities.HeartbeatMS > 0 }

// ClaimLength returns how long a claim or grant for a call of the tool lasts. That is ttl if the tool's timeout plus
// margin is less than ttl. Otherwise it is the timeout plus two margins, one to start the call and one to store its
// result, but at most LongestClaim.
//
// Only a resumable tool gets a short claim that is renewed, because a database outage then interrupts its calls.
func ClaimLength(tool tools.Tool, ttl, margin time.Duration) time.Duration {
	if IsResumable(tool) {
		return tool.Capabilities.Heartbeat()
	}
	timeout := Timeout(tool)
	if timeout < ttl-margin {
		return ttl
	}
	return min(timeout, LongestClaim-2*margin) + 2*margin
}

// CheckTimeout returns an error if no claim is long enough for a call of the tool.
func CheckTimeout(tool tools.Tool, margin time.Duration) error {
	switch timeout, heartbeat := Timeout(tool), tool.Capabilities.Heartbeat(); {
	case IsResumable(tool) && heartbeat <= 2*margin:
		return fmt.Errorf("heartbeat %s must be longer than twice the margin %s", heartbeat, margin)
	case !IsResumable(tool) && timeout >= LongestClaim-margin:
		return fmt.Errorf("timeout %s plus margin %s must be less than an hour", timeout, margin)
	}
	return nil
}
