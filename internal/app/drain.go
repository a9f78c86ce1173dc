package app

import (
	"time"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/tool/toolcall"
	"github.com/leasehold/leasehold/pkg/tools"
)

// drainTimes returns the drain timeout of a dispatcher or reconciler with the given settings, and how much longer
// than the configured one its drain can take.
//
// The role itself waits for calls whose claims exceed ttl. A timeout such as 50s fits the default claim, but
// not dispatcher.drain_timeout, so the role's drain timeout grows to it.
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
