package main

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func stepExperiment() experiment {
	const dbos = "DBOS, fastest of three settings"
	return experiment{
		Name: "steps", Row: "steps against DBOS, task creation included",
		Turns: 9, // the medians of three turns have differed by a quarter between runs
		Figures: []figure{
			{
				Name: "do_steps_vs_dbos", Unit: "steps/s", Baseline: dbos, Goal: ratioAtLeast(6.5),
				What: "256 clients that each create one run of 5 `Do` steps and wait for it",
			},
			{
				Name: "call_steps_vs_dbos", Unit: "steps/s", Baseline: dbos, Goal: ratioAtLeast(2.1),
				What: "the same with 5 `Call` steps to an in-process echo tool, against local steps",
			},
			{
				Name: doReleaseFigure, Unit: "steps/s", Baseline: previousName, Goal: ratioAtLeast(1),
				What: "the same `Do` steps, against the release's own benchmark",
			},
			{Name: callReleaseFigure, Unit: "steps/s", Baseline: previousName, Goal: ratioAtLeast(1), What: "the same for `Call` steps"},
			{Name: "do_steps_wal", Unit: "bytes/step", Baseline: dbos, What: "WAL per `Do` step, with its share of the run's creation and end"},
			{Name: "call_steps_wal", Unit: "bytes/step", What: "the same per `Call` step, with a request and a response of 200 bytes"},
			{Name: "call_steps_commits", Unit: "commits/step", What: "write transactions per `Call` step, over all roles"},
		},
		Run: runSteps,
	}
}

// stepClients is the number of clients, worker slots and tool slots in the step comparisons.
const stepClients = 256

// stepKind is the method that a run's steps use.
type stepKind string

const (
	doSteps   stepKind = "Do"
	callSteps stepKind = "Call"
)

// runSteps measures each side that a selected figure needs, once for all figures.
func runSteps(ctx context.Context, b *bench, r *recorder) error {
	needed := func(figures ...string) bool { return slices.ContainsFunc(figures, r.exp.has) }
	var do, call, dbos, releasedDo, releasedCall side
	if needed("do_steps_vs_dbos", "do_steps_wal", doReleaseFigure) {
		do = b.clientSide(doSteps)
	}
	if needed("call_steps_vs_dbos", "call_steps_wal", "call_steps_commits", callReleaseFigure) {
		call = b.clientSide(callSteps)
	}
	if needed("do_steps_vs_dbos", "do_steps_wal", "call_steps_vs_dbos") {
		dbos = b.fastest(ctx, b.dbosSides())
	}
	if needed(doReleaseFigure) {
		releasedDo = b.releaseSide(doSteps)
	}
	if needed(callReleaseFigure) {
		releasedCall = b.releaseSide(callSteps)
	}
	got, err := b.compare(ctx, releasedDo, do, dbos, call, releasedCall)
	if err != nil {
		return err
	}
	ofDo := got[1]
	ofDBOS := got[2]
	ofCall := got[3]
	r.ratioWithSetting("do_steps_vs_dbos", ofDo.rates(), ofDBOS.rates(), dbos.name)
	r.ratioWithSetting("call_steps_vs_dbos", ofCall.rates(), ofDBOS.rates(), dbos.name)
	r.ratio(doReleaseFigure, ofDo.rates(), got[0].rates())
	r.ratio(callReleaseFigure, ofCall.rates(), got[4].rates())
	r.ratioWithSetting("do_steps_wal", ofDo.extra("wal"), ofDBOS.extra("wal"), dbos.name)
	r.value("call_steps_wal", ofCall.extra("wal"))
	r.value("call_steps_commits", ofCall.extra("commits"))
	return nil
}

// toolFlow makes sequential calls of the echo tool.
func toolFlow() workflow.Workflow {
	tool := workflow.Tool[json.RawMessage, json.RawMessage]{Name: echoTool}
	return workflow.Define(benchFlow, func(ctx context.Context, run *workflow.Run, n int) (_ int, err error) {
		for i := 0; i < stepsEach && err == nil; i++ {
			_, err = tool.Call(ctx, run, workflow.StepID("s"+strconv.Itoa(i)), body200)
		}
		return n, err
	})
}

// doFlow is the counterpart of dbos5: each step stores a number.
func doFlow() workflow.Workflow {
	return workflow.Define(benchFlow, func(ctx context.Context, run *workflow.Run, n int) (int, error) {
		for i := range stepsEach {
			got, err := workflow.Do(ctx, run, protocol.StepID("s"+strconv.Itoa(i)), func(context.Context) (int, error) { return n, nil })
			if err != nil {
				return 0, err
			}
			n = got
		}
		return n, nil
	})
}

// completionStore reports each run whose completion has committed. DBOS's GetResult
// returns at the same point, and also without a query.
type completionStore struct {
	*store.Store

	completed chan struct{}
}

func (s completionStore) Commit(ctx context.Context, w store.Write) store.WriteResult {
	res := s.Store.Commit(ctx, w)
	if w.Kind == store.WriteComplete && res.Err == nil {
		s.completed <- struct{}{}
	}
	return res
}

// clientSide is a closed loop, like dbosSteps: a client creates one task, waits until a
// run has completed and repeats. The sample's items are steps.
func (b *bench) clientSide(kind stepKind) side {
	return b.inNewDatabase(string(kind)+" steps, with creation", func(ctx context.Context, d *database) (_ sample, err error) {
		clients := b.opts.size(stepClients, 8)
		loops, life := newRoles(ctx)
		defer func() { err = firstOf(err, loops.stop()) }()
		flow := doFlow()
		if kind != doSteps {
			flow = toolFlow()
			if err := startDispatcher(life, loops, d, clients); err != nil {
				return sample{}, err
			}
		}
		return b.runClients(life, loops, d, clients, echoPromises, flow)
	})
}

// runClients starts a worker, and measures the closed loop of clientSide on it.
func (b *bench) runClients(ctx context.Context, loops *roles, d *database, slots int, caps tools.Capabilities, flow workflow.Workflow) (sample, error) {
	clients := b.opts.size(stepClients, 8)
	operator, err := d.store(ctx, "operator", workerConns)
	if err != nil {
		return sample{}, err
	}
	st, err := d.store(ctx, "worker", workerConns)
	if err != nil {
		return sample{}, err
	}
	completed := make(chan struct{}, clients) // a client has at most one open run
	if err := runToolWorker(ctx, loops, completionStore{st, completed}, slots, "bench", caps, flow); err != nil {
		return sample{}, err
	}
	var created atomic.Int64
	return d.meteredLoop(ctx, clients, b.opts.load(), func(ctx context.Context, _ int) (int, error) {
		n := strconv.FormatInt(created.Add(1), 10)
		task := store.NewTask{TaskID: protocol.TaskID("task-" + n), Workflow: flow.Name(), Input: []byte(n)}
		if err := createTasks(ctx, operator, task); err != nil {
			return 0, err
		}
		select {
		case <-completed:
			return stepsEach, nil
		case <-time.After(time.Minute):
			return 0, errors.New("no run completed through Store.Commit within a minute")
		case <-ctx.Done():
			return 0, context.Cause(ctx)
		}
	})
}
