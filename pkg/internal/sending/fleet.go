package sending

import (
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

// FleetLimits returns the limits of the tools that have fleet-wide ones.
func FleetLimits(reg *tools.Registry) map[string]store.FleetLimits {
	limits := make(map[string]store.FleetLimits)
	for _, name := range reg.Names() {
		if tool, _ := reg.Get(name); tool.Fleet.Limited() {
			rate := tool.Fleet.Rate.WithDefaults()
			limits[name] = store.FleetLimits{Slots: tool.Fleet.Slots, PerSecond: rate.PerSecond, Burst: rate.Burst}
		}
	}
	return limits
}
