package app

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/observe/telemetry"
	"github.com/leasehold/leasehold/pkg/dispatcher"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
)

// Dispatcher returns the dispatcher role for the given tool factories.
func Dispatcher(factories []tools.Factory, kms ...datapolicy.KMS) Role {
	return Role{
		Name:      config.RoleDispatcher,
		Factories: factories,
		Drain:     func(c *config.Config) time.Duration { return c.Dispatcher.DrainTimeout },
		Prepare: func(cfg *config.Config, log *slog.Logger) (Prepared, error) {
			set, err := newToolset(cfg, factories, log, kms)
			if err != nil {
				return Prepared{}, err
			}
			dc := dispatcherConfig(cfg.Dispatcher)
			var extra time.Duration
			dc.DrainTimeout, extra = drainTimes(cfg.Dispatcher, set.served, dc.DrainTimeout, dc.ClaimTTL)
			if err := dc.Validate(set.served); err != nil {
				return Prepared{}, errors.Join(err, set.close())
			}
			start := func(env Env) (func(context.Context) error, error) {
				return startDispatcher(env, dc, adopting(env.Rules, cfg, set.served, set.keys))
			}
			return Prepared{Start: start, Tools: set.capabilities, ExtraDrain: extra, Close: set.close}, nil
		},
	}
}

// limitsOf returns the limits that can delay a call of the tool.
func limitsOf(tool tools.Tool) []store.ToolLimit {
	limits := []store.ToolLimit{store.LimitSlots, store.LimitDispatcherSlots}
	if tool.Rate.Limited() {
		limits = append(limits, store.LimitRate)
	}
	if tool.Fleet.Limited() {
		limits = append(limits, store.LimitFleetSlots, store.LimitFleetRate)
	}
	return limits
}

func startDispatcher(env Env, dc dispatcher.Config, reg *tools.Registry) (func(context.Context) error, error) {
	m := telemetry.NewDispatcher(env.Registry, reg.Groups()...)
	// The series start at zero, so that rate() sees the first wait.
	for _, name := range reg.Groups() {
		tool, _ := reg.Get(name)
		for _, limit := range limitsOf(tool) {
			m.Limited(name, string(limit), 0)
		}
	}
	dc.Tracer = env.Tracer
	d, err := dispatcher.New(dc, env.Store, reg, env.Log, dispatcher.Hooks{
		Beat:     env.Health.Beat,
		Claimed:  m.Claimed,
		Waited:   m.Waited,
		InFlight: m.InFlight,
		Outcome:  m.Called,
		Unknown:  env.Metrics.BecameUnknown,
		Late:     m.Late,
		Paused:   m.Paused,
		Held:     m.Held,
		Limited:  m.Limited,
		Flushed:  m.Flushed,
		Backlog:  m.Backlog,
	})
	if err != nil {
		return nil, err
	}
	env.Health.Loop("claim", 10*dc.Poll+2*dc.StoreTimeout+30*time.Second)
	return d.Run, nil
}

func dispatcherConfig(c config.Dispatcher) dispatcher.Config {
	dc := dispatcher.DefaultConfig()
	dc.ClaimTTL = c.ClaimTTL
	dc.Margin = c.SendMargin
	dc.Slots = c.Slots
	dc.ClaimBatch = c.ClaimBatch
	dc.Poll = c.PollInterval
	dc.PauseCap = c.PauseCap
	dc.DrainTimeout = c.DrainTimeout
	return dc
}
