package dns

import (
	"errors"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/sendonce"
)

// Settings is the config section of a tool of kind dns.
type Settings struct {
	// Endpoint is the API's address, without /v2.
	Endpoint string       `yaml:"endpoint"`
	Zone     string       `yaml:"zone"`
	Token    tools.Secret `yaml:"token"`
	// Delete makes the tool delete records, instead of creating them.
	Delete bool `yaml:"delete"`
}

const timeout = 15 * time.Second

// Factory makes adapters of kind dns.
func Factory() tools.Factory {
	return tools.Factory{
		Kind:     "dns",
		Config:   func() any { return new(Settings) },
		Describe: func(cfg any) (tools.Capabilities, error) { return cfg.(*Settings).check() },
		New: func(_ string, cfg any, _ tools.Deps) (tools.Adapter, tools.Capabilities, error) {
			settings := cfg.(*Settings)
			capabilities, err := settings.check()
			return &adapter{*settings, sendonce.New(sendonce.Options{})}, capabilities, err
		},
	}
}

// check validates s and returns the capabilities.
func (s *Settings) check() (tools.Capabilities, error) {
	if s.Endpoint == "" || s.Zone == "" {
		return tools.Capabilities{}, errors.New("endpoint and zone are required")
	}
	if err := s.Token.Validate(); err != nil {
		return tools.Capabilities{}, fmt.Errorf("token: %w", err)
	}
	c := tools.CapabilityConfig{MaxRequest: 2 * timeout, Settle: 10 * time.Second, AbsenceIsProof: true}
	if s.Delete {
		c.Class = string(tools.ClassDeterministicID)
	} else {
		c.Class, c.Attempts = string(tools.ClassOperationQuery), 5
	}
	return c.Capabilities(true), nil
}
