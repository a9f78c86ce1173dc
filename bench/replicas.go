package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"
)

// slowCommit is about what a network disk with a synchronous standby takes.
const slowCommit = 5 * time.Millisecond

func binariesExperiment() experiment {
	return experiment{
		Name: "binaries", Row: "one worker, dispatcher and reconciler against Temporal", Programs: true,
		Figures: []figure{
			{
				Name: temporalFigure, Unit: "calls/s", Baseline: "Temporal, fastest of three settings", Goal: ratioAtLeast(15),
				What: "256 clients that each submit a Go workflow of 5 HTTP calls and wait for it, with 256 worker and tool slots, against activities that make the same request",
			},
			{
				Name: guideFigure, Unit: "calls/s", Baseline: "Temporal, fastest of three settings", Goal: ratioAtLeast(12),
				What: "the same with the slots of the scaling guide's example",
			},
			{Name: "http_calls_vs_pgbench", Unit: "calls/s", Baseline: "pgbench, 32 clients", What: "the calls with 256 slots, against single-row updates"},
		},
		Run: runBinaries,
	}
}

// The slots of the example in docs/operations/scaling.md.
const (
	guideWorkerSlots = 300
	guideToolSlots   = 100
)

// slotsSide saturates a fleet with the given slots for the worker, and for the tool that fleetSettings ends with.
func (b *bench) slotsSide(worker, tool int) side {
	settings := func(context.Context, *fleet) (string, error) {
		return fmt.Sprintf("    slots: %d\nworker: {slots: %d}\n", tool, worker), nil
	}
	return b.programSide("current", settings, func(ctx context.Context, f *fleet) (measures, error) {
		rate, err := f.callRate(ctx)
		return measures{"calls": rate}, err
	})
}

func runBinaries(ctx context.Context, b *bench, r *recorder) error {
	limit, err := b.limit(ctx)
	if err != nil {
		return err
	}
	defer limit.close()
	var temporal, guide side
	if r.exp.needsTemporal() {
		temporal = b.fastest(ctx, b.temporalSides())
	}
	if r.exp.has(guideFigure) {
		guide = b.slotsSide(guideWorkerSlots, guideToolSlots)
	}
	// Each client has a slot. Temporal's worker has 1,000.
	got, err := b.compare(ctx, b.slotsSide(stepClients, stepClients), temporal, guide, limit.side(b, b.opts.size(32, 4)))
	if err != nil {
		return err
	}
	r.ratioWithSetting(temporalFigure, got[0].extra("calls"), got[1].rates(), temporal.name)
	r.ratioWithSetting(guideFigure, got[2].extra("calls"), got[1].rates(), temporal.name)
	r.ratio("http_calls_vs_pgbench", got[0].extra("calls"), got[3].rates())
	return nil
}

// runCalls submits a Go workflow that makes n HTTP calls in sequence, and waits for it.
func (f *fleet) runCalls(ctx context.Context, n int) error {
	return f.finish(ctx, "calls", fmt.Sprintf(`{"Times":%d,"Request":%s}`, n, callRequest))
}

// callRate saturates the fleet, and returns its calls per second.
func (f *fleet) callRate(ctx context.Context) (float64, error) {
	got, err := closedLoop(ctx, f.opts.size(stepClients, 8), f.opts.load(), func(ctx context.Context, _ int) (int, error) {
		return stepsEach, f.runCalls(ctx, stepsEach)
	})
	return got.rate(), err
}

// callStatements saturates the fleet, and returns the statements of all its roles for each call.
func (f *fleet) callStatements(ctx context.Context) (float64, error) {
	var calls atomic.Int64
	used, err := f.costOf(ctx, "", func() error {
		_, err := closedLoop(ctx, f.opts.size(stepClients, 8), f.opts.load(), func(ctx context.Context, _ int) (int, error) {
			calls.Add(stepsEach)
			return stepsEach, f.runCalls(ctx, stepsEach)
		})
		return err
	})
	return used.statements / float64(calls.Load()), err
}

func replicaExperiment() experiment {
	e := experiment{Name: "replicas", Row: "saturated fleets of three sizes"}
	for _, size := range fleetSizes {
		e.Figures = append(e.Figures, figure{
			Name: "calls_" + size.suffix(), Unit: "calls/s", Baseline: previousName, Goal: ratioAtLeast(1),
			What: fmt.Sprintf("that load on %d+%d workers and dispatchers with default slots", size.workers, size.dispatchers),
		}, figure{
			Name: "calls_" + size.suffix() + "_5ms", Unit: "calls/s", Baseline: previousName, Goal: ratioAtLeast(1),
			What: "the same with commits of 5 ms",
		})
	}
	e.Figures = append(e.Figures, figure{
		Name: "large_fleet_calls", Unit: "x calls", Baseline: previousName,
		What: "`calls_20_10` against `calls_1_1`; all replicas share one machine",
	}, figure{
		Name: "large_fleet_statements", Unit: "statements/call", Baseline: previousName, Goal: ratioAtMost(1),
		What: "all statements of 20+10 under that load, including the console's",
	}, figure{
		Name: "session_memory", Unit: "MiB", Baseline: previousName, Goal: valueAtMost(12),
		What: "mean private memory of a PostgreSQL session after that load on 20+10",
	})
	return withPrograms(e, measureReplicas)
}

func measureReplicas(ctx context.Context, f *fleet) (measures, error) {
	m := measures{}
	for _, size := range fleetSizes {
		if err := f.scale(ctx, size); err != nil {
			return nil, err
		}
		for _, disk := range []struct {
			suffix string
			commit time.Duration
		}{{"", 0}, {"_5ms", slowCommit}} {
			err := f.server.withCommitDelay(ctx, disk.commit, func() (err error) {
				m["calls_"+size.suffix()+disk.suffix], err = f.callRate(ctx)
				return err
			})
			if err != nil {
				return nil, err
			}
		}
	}
	m["large_fleet_calls"] = m["calls_"+largeFleet.suffix()] / m["calls_"+smallFleet.suffix()]
	statements, loadErr := f.callStatements(ctx)
	sessions, mib, err := f.sessions(ctx)
	m["large_fleet_statements"], m["session_memory"], m["sessions"] = statements, mib/sessions, sessions
	return m, firstOf(loadErr, err)
}
