package httptool

import (
	"errors"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/internal/tool/httppreview"
	"github.com/leasehold/leasehold/internal/tool/secret"
	"github.com/leasehold/leasehold/pkg/tools"
)

// Kind is the value of kind: for a tool of this package.
const Kind = "http"

// Factory makes adapters of kind http.
func Factory() tools.Factory {
	return tools.Factory{
		Kind:   Kind,
		Config: func() any { return defaults() },
		Describe: func(cfg any) (tools.Capabilities, error) {
			if q, ok := cfg.(*httppreview.Query[Config]); ok {
				var err error
				q.Call, q.Unsent, err = q.Settings.preview(q.Request)
				return tools.Capabilities{}, err
			}
			s, err := compile(cfg.(*Config))
			if err != nil {
				return tools.Capabilities{}, err
			}
			return s.caps, nil
		},
		New: func(name string, cfg any, deps tools.Deps) (tools.Adapter, tools.Capabilities, error) {
			config := cfg.(*Config)
			if isStripeDelete(config) && config.Query == nil && deps.Logger != nil {
				deps.Logger.Warn("Stripe ignores idempotency keys on DELETE, so a lost response needs an operator unless the tool has a query", "tool", name)
			}
			return newAdapter(config)
		},
	}
}

func newAdapter(cfg *Config) (tools.Adapter, tools.Capabilities, error) {
	s, err := compile(cfg)
	if err != nil {
		return nil, tools.Capabilities{}, err
	}
	a := &adapter{
		spec:      s,
		maxAnswer: cfg.MaxAnswer,
		known:     &secret.Redactor{},
		evidence:  slices.Concat(usualHeaders(), s.evidence),
	}
	errs := []error{
		checkSecrets("headers", s.call.headers), checkSecrets("params", s.call.params),
		checkSecrets("form", s.call.formFields), a.connect(cfg),
	}
	if s.call.secretPath != nil {
		if _, err := s.call.secretPath.readAtStart(); err != nil {
			errs = append(errs, fmt.Errorf("secret_path: %w", err))
		}
	}
	if s.query != nil {
		errs = append(errs,
			checkSecrets("query.headers", s.query.headers[len(s.call.headers):]),
			checkSecrets("query.params", s.query.params[len(s.call.params):]))
	}
	if s.cancel != nil {
		errs = append(errs,
			checkSecrets("cancel.headers", s.cancel.headers[len(s.call.headers):]),
			checkSecrets("cancel.params", s.cancel.params[len(s.call.params):]))
	}
	if cfg.List != nil {
		l, own := s.list, func(all []param, of []Param) []param { return all[len(all)-len(of):] }
		errs = append(errs, checkSecrets("list.headers", own(l.headers, cfg.List.Headers)),
			checkSecrets("list.params", own(l.params, cfg.List.Params)))
	}
	if err := errors.Join(errs...); err != nil {
		return nil, tools.Capabilities{}, err // the client has opened nothing yet
	}
	return a.withOptionalMethods(), s.caps, nil
}

// withOptionalMethods wraps a in a type that has exactly the configured optional methods, because
// having a method declares the capability.
func (a *adapter) withOptionalMethods() tools.Adapter {
	asks, cancels := a.query != nil || a.poll != nil, a.spec.cancel != nil
	l := lists{a}
	switch lists := a.list != nil; {
	case asks && cancels && lists:
		return querierCancellerLister{querierCanceller{querier{a}}, l}
	case asks && cancels:
		return querierCanceller{querier{a}}
	case asks && lists:
		return querierLister{querier{a}, l}
	case asks:
		return querier{a}
	case cancels && lists:
		return cancellerLister{canceller{a}, l}
	case cancels:
		return canceller{a}
	case lists:
		return adapterLister{a, l}
	}
	return a
}
