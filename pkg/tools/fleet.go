package tools

import "fmt"

// Fleet limits the calls of a tool across all dispatchers and reconcilers, resends
// included. The database enforces it. The zero value is unlimited.
type Fleet struct {
	// Slots is the maximum number of concurrent calls. Zero means no limit.
	Slots int `yaml:"slots,omitempty"`
	// Rate limits how often calls start.
	Rate Rate `yaml:"rate,omitempty"`
	// TenantRate limits how often the calls of each tenant start.
	TenantRate Rate `yaml:"tenant_rate,omitempty"`
}

const maxFleetSlots = 1_000_000

// Limited reports whether f sets a limit.
func (f Fleet) Limited() bool { return f != Fleet{} }

// Validate returns an error if a setting is out of range.
func (f Fleet) Validate() error {
	if f.Slots < 0 || f.Slots > maxFleetSlots {
		return fmt.Errorf("slots: must be between 1 and %d, not %d", maxFleetSlots, f.Slots)
	}
	if err := f.Rate.Validate(); err != nil {
		return fmt.Errorf("rate.%w", err)
	}
	if err := f.TenantRate.Validate(); err != nil {
		return fmt.Errorf("tenant_rate.%w", err)
	}
	return nil
}
