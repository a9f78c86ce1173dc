package config

import (
	"errors"
	"fmt"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/pkg/tools/card"
)

// readCard parses a tool's card section strictly.
func readCard(n *yaml.Node) (card.Card, error) {
	if n.Kind != yaml.MappingNode {
		return card.Card{}, errors.New("must be a section with summary, lookup_url and decide_within" + notThis(n))
	}
	// Use a pointer to distinguish an explicit zero from an omitted value.
	var c struct {
		card.Card `yaml:",inline"`

		DecideWithin *time.Duration `yaml:"decide_within"`
	}
	if err := decodeSettings(n, "card", &c); err != nil {
		return card.Card{}, err
	}
	var late error
	if c.DecideWithin != nil {
		c.Card.DecideWithin = *c.DecideWithin
		if c.Card.DecideWithin <= 0 {
			late = fmt.Errorf("decide_within: must be above zero, not %s", c.Card.DecideWithin)
		}
	}
	return c.Card, errors.Join(c.Validate(), late)
}
