package config

import (
	"errors"
	"fmt"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/pkg/tools"
)

// readRate parses a tool's rate section strictly. It distinguishes an explicit zero from an omitted
// value.
func readRate(n *yaml.Node) (tools.Rate, error) {
	if n.Kind != yaml.MappingNode {
		return tools.Rate{}, errors.New("must be a section with per_second and burst" + notThis(n))
	}
	var written writtenRate
	if err := decodeSettings(n, "rate", &written); err != nil {
		return tools.Rate{}, err
	}
	return written.rate()
}

// readFleet reads the fleet section of a tool.
func readFleet(n *yaml.Node) (f tools.Fleet, err error) {
	if n.Kind != yaml.MappingNode {
		return f, errors.New("must be a section with slots, rate or tenant_rate" + notThis(n))
	}
	var written struct {
		Slots      *int         `yaml:"slots"`
		Rate       *writtenRate `yaml:"rate"`
		TenantRate *writtenRate `yaml:"tenant_rate"`
	}
	if err := decodeSettings(n, "fleet", &written); err != nil {
		return f, err
	}
	if written.Slots != nil {
		f.Slots = *written.Slots
		if f.Slots < 1 {
			return f, fmt.Errorf("slots: must be at least 1, not %d", f.Slots)
		}
	}
	if written.Rate != nil {
		if f.Rate, err = written.Rate.rate(); err != nil {
			return f, fmt.Errorf("rate.%w", err)
		}
	}
	if written.TenantRate != nil {
		f.TenantRate, err = written.TenantRate.rate()
		if err != nil {
			return f, fmt.Errorf("tenant_rate.%w", err)
		}
	}
	return f, f.Validate()
}

type writtenRate struct {
	PerSecond *float64 `yaml:"per_second"`
	Burst     *int     `yaml:"burst"`
}

func (written writtenRate) rate() (tools.Rate, error) {
	if written.PerSecond == nil {
		return tools.Rate{}, errors.New("per_second: is missing")
	}
	r := tools.Rate{PerSecond: *written.PerSecond}
	if r.PerSecond <= 0 {
		return r, fmt.Errorf("per_second: must be above zero, not %v", r.PerSecond)
	}
	if written.Burst != nil {
		r.Burst = *written.Burst
		if r.Burst < 1 {
			return r, fmt.Errorf("burst: must be at least 1, not %d", r.Burst)
		}
	}
	return r.WithDefaults(), r.Validate()
}
