package app

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/app/prefilter"
	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/observe/telemetry"
	"github.com/leasehold/leasehold/internal/python/apphost"
	"github.com/leasehold/leasehold/internal/tool/rules"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/worker"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

// Worker returns the worker role for the given workflows. It knows the tools' capabilities but
// cannot call them.
func Worker(workflows []workflow.Workflow, factories []tools.Factory, models map[string]agent.Model) Role {
	return Role{
		Name:      config.RoleWorker,
		Factories: factories,
		Drain:     func(c *config.Config) time.Duration { return c.Worker.DrainTimeout },
		Prepare: func(cfg *config.Config, log *slog.Logger) (Prepared, error) {
			capabilitiesByTool, err := config.Promises(cfg, factories, tools.Deps{Logger: log})
			if err != nil {
				return Prepared{}, err
			}
			workflows, err := withApp(workflows, cfg.Worker.App)
			if err != nil {
				return Prepared{}, err
			}
			tokens := telemetry.NewTokens()
			linked, serves := workflows, servesAgent(workflows, cfg, models)
			agents, err := agentConfig(cfg, factories, models, tokens)
			switch {
			case serves && err != nil:
				return Prepared{}, err
			case serves:
				linked = append(slices.Clone(workflows), agent.New(agents))
			case err != nil:
				// Workers that share a configuration file need not share its key files.
				log.Warn("workflows cannot call a model on this worker", "error", err)
			}
			if _, taken := capabilitiesByTool[protocol.DescribeTool]; !taken {
				capabilitiesByTool[protocol.DescribeTool] = tools.DescribeCapabilities()
			}
			chosen, err := choose(linked, cfg.Worker.Workflows)
			if err != nil {
				return Prepared{}, err
			}
			sealer, err := cfg.Sealer(context.Background())
			if err != nil {
				return Prepared{}, err
			}
			wc := workerConfig(cfg.Worker, capabilitiesByTool)
			if serves {
				wc.Models = modelNames(cfg, models)
			}
			if sealer != nil {
				wc.Seal = sealer.Seal
				for tool, capabilities := range capabilitiesByTool {
					sealer.SetCapabilities(tool, capabilities)
				}
			}
			if err := wc.Validate(); err != nil {
				return Prepared{}, err
			}
			start := func(env Env) (func(context.Context) error, error) {
				tokens.Register(env.Registry)
				run, err := startWorker(env, wc, chosen, cfg.Worker.Prefilter)
				return func(ctx context.Context) error { return run(agent.WithConfig(ctx, agents)) }, err
			}
			return Prepared{Start: start, Tools: capabilitiesByTool}, nil
		},
	}
}

func startWorker(
	env Env, wc worker.Config, workflows []workflow.Workflow, pre config.Prefilter,
) (func(context.Context) error, error) {
	m := telemetry.NewWorker(env.Registry, wc.Slots)
	var names []string
	for _, wf := range workflows {
		names = append(names, wf.Name())
		m.Serves(wf.Name(), wc.Queues)
	}
	runs := telemetry.NewRuns(env.Registry, names...)
	wc.Tracer = env.Tracer
	filter, err := newPrefilter(env, wc, names, pre)
	if err != nil {
		return nil, err
	}
	if filter != nil { // a nil pointer would make the interface non-nil
		wc.Prefilter = filter
	}
	w, err := worker.New(wc, timedStore{env.Store, m, env.Rules}, workflows, env.Log, worker.Metrics{
		LeaseAcquired: env.Metrics.LeaseAcquired,
		LeaseRenewed:  env.Metrics.LeaseRenewed,
		WriteRejected: env.Metrics.WriteRejected,
		LockWait:      env.Metrics.LockWait,
		TakenOver:     env.Metrics.TakenOver,
		Slots:         m.InUse,
		Stuck:         m.Stuck,
		RunSucceeded:  runs.Succeeded,
		AttemptFailed: runs.AttemptFailed,

		RepeatsStopped: m.RepeatsStopped,
		Beat:           func() { env.Health.Beat("take runs") },
	})
	if err != nil {
		return nil, err
	}
	// One iteration may wait for the database for a full lease TTL.
	env.Health.Loop("take runs", wc.LeaseTTL+5*wc.PollInterval+30*time.Second)
	return func(ctx context.Context) error {
		if filter != nil {
			defer func() { _ = filter.Close() }() // a lock that is still held expires by itself
		}
		return w.Run(ctx)
	}, nil
}

// newPrefilter returns nil if none is configured.
func newPrefilter(env Env, wc worker.Config, workflows []string, pre config.Prefilter) (*prefilter.Filter, error) {
	m := telemetry.NewPrefilter(env.Registry)
	if pre.URL.IsZero() {
		return nil, nil
	}
	return prefilter.New(prefilter.Config{
		URL: pre.URL.Reveal(), KeyPrefix: pre.KeyPrefix, Workflows: workflows, Queues: wc.Queues,
		TTL: pre.TTL, Timeout: pre.Timeout, WhenUnavailable: pre.WhenUnavailable,
		Hooks: prefilter.Hooks{Asked: m.Asked, Overruled: m.Overruled, Lost: m.Lost}, Logger: env.Log,
	})
}

// timedStore records how long each Commit takes, as the worker sees it.
type timedStore struct {
	*store.Store

	metrics *telemetry.Worker
	process *rules.Process
}

var _ rules.ReportingStore = timedStore{}

// Rules implements rules.ReportingStore. The worker gets its rules.Process from the store, because worker.Config has no
// field for it.
func (s timedStore) Rules() *rules.Process { return s.process }

func (s timedStore) Commit(ctx context.Context, w store.Write) store.WriteResult {
	began := time.Now()
	r := s.Store.Commit(ctx, w)
	s.metrics.Committed(string(w.Kind), time.Since(began))
	return r
}

func workerConfig(c config.Worker, capabilitiesByTool map[string]tools.Capabilities) worker.Config {
	wc := worker.DefaultConfig()
	wc.Name = processName()
	wc.Slots = c.Slots
	wc.Queues = c.Queues
	wc.PollInterval = c.PollInterval
	wc.LeaseTTL = c.LeaseTTL
	wc.HeartbeatInterval = c.HeartbeatInterval
	wc.HeartbeatTimeout = c.HeartbeatTimeout
	wc.TrustMargin = c.TrustMargin
	wc.ParkAfter = c.ParkAfter
	wc.CacheBytes = c.CacheMiB << 20
	wc.ActiveBytes = activeBytes()
	wc.DrainTimeout = c.DrainTimeout
	wc.RetryBase = c.RetryBase
	wc.RetryCap = c.RetryCap
	wc.Tools = capabilitiesByTool
	return wc
}

// withApp adds the workflows of the app to the linked ones.
func withApp(linked []workflow.Workflow, cfg config.App) ([]workflow.Workflow, error) {
	if len(cfg.Workflows) == 0 {
		return linked, nil
	}
	if _, err := cfg.Token(); err != nil {
		return nil, err
	}
	app := apphost.App{Address: cfg.Address, Token: cfg.Token}
	all := slices.Clone(linked)
	for _, name := range cfg.Workflows {
		if name == agent.Name || slices.ContainsFunc(all, func(w workflow.Workflow) bool { return w.Name() == name }) {
			return nil, fmt.Errorf("worker.app.workflows: the name %q is taken", name)
		}
		all = append(all, app.Workflow(name))
	}
	return all, nil
}

// choose returns the linked workflows that are listed in names, or all if names is empty.
func choose(linked []workflow.Workflow, names []string) ([]workflow.Workflow, error) {
	if len(names) == 0 {
		return linked, nil
	}
	var have []string
	var chosen []workflow.Workflow
	for _, w := range linked {
		have = append(have, w.Name())
		if slices.Contains(names, w.Name()) {
			chosen = append(chosen, w)
		}
	}
	for _, name := range names {
		if !slices.Contains(have, name) {
			return nil, fmt.Errorf("worker.workflows: %q is not linked into this program, which has %s",
				name, strings.Join(have, ", "))
		}
	}
	return chosen, nil
}

// processName labels leases for operators. It has no role in fencing.
func processName() string {
	host, err := os.Hostname()
	if err != nil {
		host = "unknown"
	}
	return fmt.Sprintf("%s/%d", host, os.Getpid())
}
