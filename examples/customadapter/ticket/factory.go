package ticket

import (
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
)

// Settings is the config section of a tool of kind ticket.
type Settings struct {
	// Address is the service's host:port.
	Address string `yaml:"address"`
	// Timeout is how long one exchange may take.
	Timeout time.Duration `yaml:"timeout"`
	// MaxRequest is how long a request can still execute after a timeout.
	MaxRequest time.Duration `yaml:"max_request"`
}

// Factory makes adapters of kind ticket.
func Factory() tools.Factory {
	return tools.Factory{
		Kind:   "ticket",
		Config: func() any { return &Settings{Timeout: 5 * time.Second, MaxRequest: 30 * time.Second} },
		// Workers need only the capabilities.
		Describe: func(cfg any) (tools.Capabilities, error) { return cfg.(*Settings).check() },
		New: func(_ string, cfg any, _ tools.Deps) (tools.Adapter, tools.Capabilities, error) {
			settings := cfg.(*Settings)
			capabilities, err := settings.check()
			if err != nil {
				return nil, tools.Capabilities{}, err
			}
			return &adapter{*settings}, capabilities, nil
		},
	}
}

// check validates s and returns the capabilities.
func (s *Settings) check() (tools.Capabilities, error) {
	var errs []error
	if _, _, err := net.SplitHostPort(s.Address); err != nil {
		errs = append(errs, fmt.Errorf("address: %q is not host:port", s.Address))
	}
	if s.Timeout < time.Millisecond {
		errs = append(errs, fmt.Errorf("timeout: must be at least 1ms, not %s", s.Timeout))
	}
	if s.MaxRequest < s.Timeout {
		errs = append(errs, fmt.Errorf("max_request: must be at least timeout (%s), not %s", s.Timeout, s.MaxRequest))
	}
	return tools.Capabilities{
		Class:        tools.ClassDeterministicID,
		Query:        true,
		MaxRequestMS: s.MaxRequest.Milliseconds(),
	}, errors.Join(errs...)
}
