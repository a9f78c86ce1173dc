package app

import (
	"time"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/tool/toolcall"
	"github.com/leasehold/leasehold/pkg/tools"
)

// drainTimes returns the drain timeout of a dispatcher or reconciler, and the time by which its drain can exceed configured.
//
// A tool whose timeout needs a claim longer than ttl adds only to extra, because the role waits for such
// calls by itself. A tool's timeout can also fit the claim but exceed dispatcher.drain_timeout, as 50s does
// by default. The drain timeout is then raised to the tool's, so that a shutdown does not cut the call off.
func drainTimes(cfg config.Dispatcher, reg *tools.Registry, configured, ttl time.Duration) (timeout, extra time.Duration) {
	timeout = configured
	for _, name := range reg.Names() {
		tool, _ := reg.Get(name)
		if length := toolcall.ClaimLength(tool, ttl, cfg.SendMargin); length > ttl {
			extra = max(extra, length) // a reconciler can start a resend at the end of its drain timeout
		} else if needed := toolcall.Timeout(tool); needed > cfg.DrainTimeout {
			timeout = max(timeout, needed)
		}
	}
	return timeout, extra + timeout - configured
}
