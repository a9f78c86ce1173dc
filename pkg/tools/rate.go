package tools

import (
	"fmt"
	"math"
)

// Rate limits how often a tool is called. The zero value is unlimited.
type Rate struct {
	// PerSecond is the average number of calls per second.
	PerSecond float64 `yaml:"per_second"`
	// Burst is the maximum burst size. Zero means PerSecond, rounded up.
	Burst int `yaml:"burst"`
}

const (
	minPerSecond = 0.001
	maxPerSecond = 100_000
	maxBurst     = 10_000
)

// Limited reports whether r sets a limit.
func (r Rate) Limited() bool { return r != Rate{} }

// WithDefaults returns r with the default Burst filled in.
func (r Rate) WithDefaults() Rate {
	if r.Limited() && r.Burst == 0 {
		r.Burst = min(maxBurst, max(1, int(math.Ceil(r.PerSecond))))
	}
	return r
}

// Validate returns an error if a setting is out of range.
func (r Rate) Validate() error {
	switch {
	case !r.Limited():
		return nil
	case !(r.PerSecond >= minPerSecond && r.PerSecond <= maxPerSecond): // so that NaN is refused too
		return fmt.Errorf("per_second: must be between %v and %d, not %v", minPerSecond, maxPerSecond, r.PerSecond)
	case r.Burst < 0 || r.Burst > maxBurst:
		return fmt.Errorf("burst: must be between 1 and %d, not %d", maxBurst, r.Burst)
	}
	return nil
}
