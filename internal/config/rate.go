package config

import (
	"errors"
	"fmt"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/pkg/tools"
)

// readRate reads the rate section of a tool strictly. A nought that was written
// is not the same as one that was left out.
func readRate(n *yaml.Node) (tools.Rate, error) {
	if n.Kind != yaml.MappingNode {
		return tools.Rate{}, errors.New("must be a section with per_second and burst" + notThis(n))
	}
	var written struct {
		PerSecond *float64 `yaml:"per_second"`
		Burst     *int     `yaml:"burst"`
	}
	if err := decodeSettings(n, "rate", &written); err != nil {
		return tools.Rate{}, err
	}
	if written.PerSecond == nil {
		return tools.Rate{}, errors.New("per_second: is missing")
	}
	r := tools.Rate{PerSecond: *written.PerSecond}
	if r.PerSecond <= 0 {
		return r, fmt.Errorf("per_second: must be above zero, not %v", r.PerSecond)
	}
	if written.Burst != nil {
		if r.Burst = *written.Burst; r.Burst < 1 {
			return r, fmt.Errorf("burst: must be at least 1, not %d", r.Burst)
		}
	}
	return r.WithDefaults(), r.Validate()
}
