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
			rate, tenant := tool.Fleet.Rate.WithDefaults(), tool.Fleet.TenantRate.WithDefaults()
			limits[name] = store.FleetLimits{
				Slots: tool.Fleet.Slots, PerSecond: rate.PerSecond, Burst: rate.Burst,
				TenantPerSecond: tenant.PerSecond, TenantBurst: tenant.Burst,
			}
		}
	}
	return limits
}
