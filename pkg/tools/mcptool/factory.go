package mcptool

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/internal/tool/secret"
	"github.com/leasehold/leasehold/pkg/tools"
)

// Kind is the value of kind: for a tool of this package.
const Kind = "mcp"

// Factory returns the factory for kind mcp. Its adapters share sessions.
func Factory() tools.Factory {
	servers := &pool{servers: make(map[string]*shared)}
	return tools.Factory{
		Kind:      Kind,
		Describer: true,
		Config:    func() any { return defaults() },
		Describe:  func(cfg any) (tools.Capabilities, error) { return check(cfg.(*Config)) },
		Pattern:   func(cfg any, tool string) error { return configurePattern(cfg.(*Config), tool) },
		New: func(name string, cfg any, deps tools.Deps) (tools.Adapter, tools.Capabilities, error) {
			return newAdapter(servers, name, *cfg.(*Config), deps)
		},
	}
}

func newAdapter(servers *pool, name string, cfg Config, deps tools.Deps) (tools.Adapter, tools.Capabilities, error) {
	if !cfg.inPattern {
		cfg.Tool = cmp.Or(cfg.Tool, name)
	}
	caps, err := check(&cfg)
	if err != nil {
		return nil, tools.Capabilities{}, err
	}
	var errs []error
	for at, list := range map[string][]Param{"env": cfg.Server.Env, "headers": cfg.Server.Headers} {
		for i, p := range list {
			// Read the secrets now, so that errors appear at start-up.
			if _, err := p.read(&secret.Redactor{}); err != nil {
				errs = append(errs, fmt.Errorf("server.%s[%d]: %w", at, i, err))
			}
		}
	}
	if err := errors.Join(errs...); err != nil {
		return nil, tools.Capabilities{}, err
	}
	server, err := servers.take(cfg.Server, deps)
	if err != nil {
		return nil, tools.Capabilities{}, err
	}
	a := &adapter{name: name, cfg: cfg, caps: caps, server: server, hasOwnSchema: deps.HasInputSchema}
	if cfg.inPattern && cfg.Tool == "" {
		a.ruled = slices.Concat(cfg.Exclude, deps.StricterOverrides)
	}
	switch {
	case cfg.Query != nil && cfg.List != nil:
		return querierLister{querier{a}, lists{a}}, caps, nil
	case cfg.Query != nil:
		return querier{a}, caps, nil
	case cfg.List != nil:
		return adapterLister{a, lists{a}}, caps, nil
	}
	return a, caps, nil
}
