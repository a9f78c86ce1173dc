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

// ClaimLength returns how long a claim or grant for a call of the tool lasts. That is ttl if the tool's timeout plus
// margin is less than ttl. Otherwise it is the timeout plus two margins, one to start the call and one to store its
// result, but at most LongestClaim.
//
// Renewing a short claim is no alternative, because a database outage would then abort every long call.
func ClaimLength(tool tools.Tool, ttl, margin time.Duration) time.Duration {
	timeout := Timeout(tool)
	if timeout+margin < ttl {
		return ttl
	}
	return min(timeout+2*margin, LongestClaim)
}

// CheckTimeout returns an error if no claim is long enough for a call of the tool.
func CheckTimeout(tool tools.Tool, margin time.Duration) error {
	if timeout := Timeout(tool); timeout+margin >= LongestClaim {
		return fmt.Errorf("timeout %s plus margin %s must be less than an hour", timeout, margin)
	}
	return nil
}
