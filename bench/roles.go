package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/internal/tool/rules"
	"github.com/leasehold/leasehold/pkg/dispatcher"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/worker"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// roles runs Leasehold's roles in this process, each with its own database role.
type roles struct {
	cancel context.CancelFunc
	all    sync.WaitGroup
	mu     sync.Mutex // guards err
	err    error
	// closes closes their stores. An experiment that restarts roles repeatedly would otherwise
	// exhaust the server's connections.
	closes []func()
}

func newRoles(ctx context.Context) (*roles, context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	return &roles{cancel: cancel}, ctx
}

func (r *roles) start(ctx context.Context, run func(context.Context) error) {
	r.all.Go(func() {
		if err := run(ctx); err != nil && ctx.Err() == nil {
			r.mu.Lock()
			defer r.mu.Unlock()
			r.err = errors.Join(r.err, err)
		}
	})
}

// stop ends the loops and waits for them.
func (r *roles) stop() error {
	r.cancel()
	r.all.Wait()
	for _, f := range r.closes {
		f()
	}
	r.closes = nil
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.err
}

// workerConns is each role's pool size: one connection for writes, and enough for reads.
const workerConns = 8

// startWorker starts a worker with its own store.
func startWorker(ctx context.Context, r *roles, d *database, slots int, flows ...workflow.Workflow) error {
	st, err := d.store(ctx, "worker", workerConns)
	if err != nil {
		return err
	}
	r.closes = append(r.closes, st.Close)
	return runWorker(ctx, r, st, slots, "bench", flows...)
}

// runWorker starts a worker on a store that is open.
func runWorker(ctx context.Context, r *roles, st worker.Store, slots int, name string, flows ...workflow.Workflow) error {
	return runToolWorker(ctx, r, st, slots, name, echoPromises, flows...)
}

// runToolWorker is runWorker for an echo tool with other capabilities.
func runToolWorker(
	ctx context.Context, r *roles, st worker.Store, slots int, name string, caps tools.Capabilities, flows ...workflow.Workflow,
) error {
	cfg := worker.DefaultConfig()
	cfg.Name, cfg.Slots, cfg.DrainTimeout = name, slots, time.Second
	cfg.Tools = map[string]tools.Capabilities{echoTool: caps}
	w, err := worker.New(cfg, st, flows, quiet(), worker.Metrics{})
	if err != nil {
		return err
	}
	run := w.Run
	if direct, ok := st.(*store.Store); ok {
		run = reporting(direct, rules.Report{Role: "worker"}, run)
	}
	r.start(ctx, run)
	return nil
}

// startDispatcher starts a dispatcher for the echo tool, with its own store.
func startDispatcher(ctx context.Context, r *roles, d *database, slots int) error {
	return startToolDispatcher(ctx, r, d, tools.Tool{Name: echoTool, Kind: "bench", Adapter: echo{}, Capabilities: echoPromises, Slots: slots})
}

func startToolDispatcher(ctx context.Context, r *roles, d *database, tool tools.Tool) error {
	reg, err := tools.NewRegistry(tool)
	if err != nil {
		return err
	}
	st, err := d.store(ctx, "dispatcher", workerConns)
	if err != nil {
		return err
	}
	r.closes = append(r.closes, st.Close)
	cfg := dispatcher.DefaultConfig()
	cfg.ClaimBatch, cfg.DrainTimeout = 100, time.Second
	disp, err := dispatcher.New(cfg, st, reg, quiet(), dispatcher.Hooks{})
	if err != nil {
		return err
	}
	sender := rules.Sender{Contract: "0123456789abcdef", Capabilities: tool.Capabilities.Snapshot(), Protects: []rules.Field{}}
	report := rules.Report{Role: "dispatcher", Tools: map[string]rules.Tool{tool.Name: {}}, Senders: map[string]rules.Sender{tool.Name: sender}}
	r.start(ctx, reporting(st, report, disp.Run))
	return nil
}

// reporting makes a role report its rules, and pay for their checks, as the built programs do.
func reporting(st *store.Store, report rules.Report, run func(context.Context) error) func(context.Context) error {
	p := rules.On(st.Pool()).NewProcess("bench", report)
	st.SetSenders(p.Senders)
	return func(ctx context.Context) error {
		return p.Run(ctx, quiet(), func(int) {}, run)
	}
}

// echo is an in-process tool that immediately returns its request.
type echo struct{}

func (echo) Call(ctx context.Context, req tools.Request) tools.Outcome {
	if err := ctx.Err(); err != nil {
		return tools.Outcome{Kind: tools.NotSent, Detail: err.Error()}
	}
	return tools.Outcome{Kind: tools.Succeeded, RemoteID: "echo", Result: req.Body}
}

// plainFlow only counts its runs.
func plainFlow(name string, done *atomic.Int64) workflow.Workflow {
	return workflow.Define(name, func(context.Context, *workflow.Run, json.RawMessage) (any, error) {
		done.Add(1)
		return nil, nil
	})
}

// stepsEach is how many steps a run of stepsFlow has.
const stepsEach = 5

// stepsFlow makes calls of the echo tool, one after another.
func stepsFlow(name string, done *atomic.Int64) workflow.Workflow {
	return workflow.Define(name, func(ctx context.Context, run *workflow.Run, _ json.RawMessage) (any, error) {
		for i := range stepsEach {
			if _, err := (workflow.Tool[any, json.RawMessage]{Name: echoTool}).Call(ctx, run, protocol.StepID(fmt.Sprintf("s%d", i)), body200); err != nil {
				return nil, err
			}
		}
		done.Add(1)
		return nil, nil
	})
}

const openRunsSQL = `SELECT EXISTS (SELECT FROM leasehold.agent_runs WHERE status IN ('pending','running')
    AND workflow = $1)`

// finished waits until n workflows have returned and no run of that name is open.
func finished(ctx context.Context, d *database, name string, n int, done *atomic.Int64, limit time.Duration) error {
	return until(ctx, limit, fmt.Sprintf("%d runs", n), func() (bool, error) {
		if done.Load() < int64(n) {
			return false, nil
		}
		open, err := query[bool](ctx, d, openRunsSQL, name)
		return !open, err
	})
}
