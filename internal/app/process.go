package app

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/observe/telemetry"
	"github.com/leasehold/leasehold/internal/tool/rules"
)

// stopGrace is the time after the drain timeout for cancelled calls to return, final results to be written and
// connections to close. A container's grace period must exceed the drain timeout plus stopGrace.
const stopGrace = 15 * time.Second

var (
	errStopped    = errors.New("shutdown requested")
	errNotDrained = errors.New("role did not stop in time")
)

type process struct {
	cfg      *config.Config
	role     Role
	made     Prepared // set before runRole
	log      *slog.Logger
	registry prometheus.Registerer
	metrics  *telemetry.Metrics
	health   *telemetry.Health
	database *database
	traces   *traces
	grace    time.Duration
	// reported lets the readiness check pass. It is called once the database has stored the process's rules.
	reported func()
	// unsupported receives the error of WatchSchema.
	unsupported chan error
}

func newProcess(cfg *config.Config, role Role, log *slog.Logger, build telemetry.Build, r prometheus.Registerer) *process {
	p := &process{
		cfg: cfg, role: role, log: log,
		registry: r,
		health:   telemetry.NewHealth(),
		grace:    stopGrace,

		unsupported: make(chan error, 1),
	}
	p.metrics = telemetry.NewMetrics(p.registry, toolNames(cfg)...)
	p.health.Register(p.registry)
	p.traces = newTraces(cfg.Tracing, p.registry, build, log)
	var hooks storeHooks
	if role.Name == config.RoleWorker {
		hooks.flushed = telemetry.NewCommitBatches(p.registry)
	}
	if role.Name != config.RoleReconciler { // a reconciler does not LISTEN
		hooks.notified = telemetry.NewHintsHeard(p.registry)
	}
	p.database = newDatabase(cfg.Database, role.Name, log, hooks)
	p.health.Require("database", p.database.ready)
	p.health.Require("gate", p.database.gateOpen)
	p.health.Require("session", p.sessionUsable)
	p.reported = RequireReport(p.health)
	return p
}

// notPrepared marks an error of [Role.Prepare].
type notPrepared struct{ error }

func (e notPrepared) Unwrap() error { return e.error }

func (p *process) run(ctx context.Context, signals <-chan os.Signal, metrics prometheus.Gatherer) error {
	// Serve probes until the role has drained. Begin before Prepare: a tool's factory or a key management service may
	// wait for the network, and the host would restart a process that does not respond.
	started := p.health.Starting()
	serving, stopServing := context.WithCancel(context.WithoutCancel(ctx))
	defer stopServing()
	served := make(chan error, 1)
	admin, listenErr := telemetry.ListenAdmin(ctx, telemetry.AdminOptions{
		Address: p.cfg.HTTP.Address(p.role.Name), Health: p.health, Gatherer: metrics,
		Pprof: p.cfg.HTTP.Pprof, Logger: p.log,
	})
	if listenErr == nil {
		go func() { served <- admin.Run(serving) }()
	} else {
		close(served)
	}

	var err error
	if p.made, err = p.role.Prepare(p.cfg, p.log); err != nil { // this comes before listenErr, because no restart fixes it
		stopServing()
		return notPrepared{errors.Join(err, <-served)}
	}
	if listenErr != nil {
		p.made.close(ctx, p.log)
		return listenErr
	}
	started()
	p.log.InfoContext(ctx, "process started", "listen", admin.Address(), "pid", os.Getpid())

	err = p.runRole(ctx, signals, served)
	stopServing()
	if errors.Is(err, ErrHurried) || errors.Is(err, errNotDrained) {
		// Do not wait: remaining goroutines end when the program exits.
		return err
	}
	return errors.Join(err, <-served)
}

// runRole runs and drains the role. signals and served are nil for an embedded role.
func (p *process) runRole(ctx context.Context, signals <-chan os.Signal, served chan error) error {
	working, stop := context.WithCancelCause(context.WithoutCancel(ctx))
	defer stop(nil)
	worked := make(chan error, 1)
	go func() {
		err := p.work(working)
		// Clean up here, so that it counts toward the stop timeout and also happens if the database
		// was never reached.
		p.made.close(context.WithoutCancel(ctx), p.log)
		p.traces.stop(context.WithoutCancel(ctx))
		worked <- err
	}()

	return p.supervise(ctx, signals, worked, served, stop)
}

// supervise waits until the role ends, a second signal arrives or the drain times out.
func (p *process) supervise(
	ctx context.Context, signals <-chan os.Signal, worked <-chan error, served chan error, stop context.CancelCauseFunc,
) error {
	var tooLate <-chan time.Time
	var failure error
	drain := func(why string) {
		p.health.Drain()
		stop(errStopped)
		limit := p.role.Drain(p.cfg) + p.made.ExtraDrain
		timer := time.NewTimer(limit + p.grace)
		tooLate = timer.C
		p.log.InfoContext(ctx, "process is draining", "reason", why, "limit", limit.String())
	}
	done := ctx.Done()
	for {
		select {
		case s := <-signals:
			if tooLate != nil {
				return ErrHurried
			}
			drain(s.String())
		case <-done:
			done = nil
			if tooLate == nil {
				drain("parent context ended")
			}
		case err := <-served:
			// The admin server has stopped serving the health probes, so the host will soon kill this process. Drain
			// before that.
			served <- nil // run also receives from served
			served = nil
			failure = errors.Join(failure, fmt.Errorf("admin server ended: %w", err))
			if tooLate == nil {
				drain("admin server ended")
			}
		case err := <-p.unsupported:
			failure = errors.Join(failure, err)
			if tooLate == nil {
				drain(err.Error())
			}
		case err := <-worked:
			if err == nil && tooLate == nil {
				err = errors.New("role stopped unexpectedly")
			}
			return errors.Join(failure, err)
		case <-tooLate:
			return errors.Join(failure, fmt.Errorf("%w: %s after the drain timeout", errNotDrained, p.grace))
		}
	}
}

// work connects to the database and runs the role until ctx ends.
func (p *process) work(ctx context.Context) error {
	st, err := p.database.connect(ctx)
	if err != nil {
		if ctx.Err() != nil {
			return nil // stopped before the role started
		}
		return err
	}
	defer p.database.close()
	var watch sync.WaitGroup
	defer watch.Wait()
	watching, stopWatching := context.WithCancel(ctx)
	defer stopWatching()
	watch.Go(func() {
		if err := WatchSchema(watching, st); err != nil {
			p.unsupported <- err
		}
	})
	if err := telemetry.RegisterPool(p.registry, st.Pool()); err != nil {
		return err
	}
	tracer, err := p.traces.start(ctx)
	if err != nil {
		return err
	}
	report, err := p.cfg.Report(ctx, p.role.Name, p.made.Tools, p.role.Factories)
	if err != nil {
		return err
	}
	// Build the role only after the process has reported its tool settings to the database. Building registers the
	// role's loops with the liveness check. That check would fail if the loops could not start until the report was
	// made.
	role := func(ctx context.Context, reporter *rules.Process) error {
		run, err := p.made.Start(Env{
			Store: st, Rules: reporter, Log: p.log, Registry: p.registry, Metrics: p.metrics, Health: p.health, Tracer: tracer,
		})
		if err != nil {
			return fmt.Errorf("start %s: %w", p.role.Name, err)
		}
		p.log.InfoContext(ctx, "role started")
		p.reported()
		if err := run(ctx); err != nil {
			return fmt.Errorf("run %s: %w", p.role.Name, err)
		}
		return nil
	}
	return p.watched(st, func(ctx context.Context) error { return Reporting(ctx, st, report, p.registry, p.log, role) })(ctx)
}

// toolNames returns the values of the metrics' tool label.
func toolNames(cfg *config.Config) (names []string) {
	for _, t := range cfg.Tools {
		if !t.SharesSlots() {
			names = append(names, t.Name)
		}
	}
	return names
}
