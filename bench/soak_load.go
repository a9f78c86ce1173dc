package main

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"github.com/leasehold/leasehold/pkg/dispatcher"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/reconciler"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/worker"
	"github.com/leasehold/leasehold/pkg/workflow"
)

const (
	soakArchiveAfter = 5 * time.Second
	soakForgetAfter  = 6 * time.Second
	// A run is kept until its last claim would have expired, so claims are shortened too.
	soakClaimTTL = 4 * time.Second

	chainFlow, tickFlow = "chain", "tick"
	chainSignal         = workflow.Signal[int]("next")
)

// soakLoad is a closed loop of clients, a schedule and an endless chain, with all three roles.
type soakLoad struct {
	clients    int
	purgeAfter time.Duration

	// These count the runs that have returned, by workflow.
	tasks, children, ticks, links atomic.Int64
	// These count the runs that the reconciler has reported.
	archived, purged atomic.Int64
}

func (l *soakLoad) ended() int64 {
	return l.tasks.Load() + l.children.Load() + l.ticks.Load() + l.links.Load()
}

func (l *soakLoad) exercised() bool {
	return min(l.tasks.Load(), l.children.Load(), l.ticks.Load(), l.links.Load(), l.archived.Load(), l.purged.Load()) > 0
}

// start starts the roles and the load. Both run until ctx ends.
func (l *soakLoad) start(ctx context.Context, r *roles, d *database) error {
	// The window outlasts the purge, so that intents are kept and expire later.
	caps := tools.Capabilities{
		Class: tools.ClassIdempotencyKey, MaxRequestMS: 500, RetentionMS: soakClaimTTL.Milliseconds(),
		OnceWithinMS: (l.purgeAfter + soakForgetAfter).Milliseconds(),
	}
	reg, err := tools.NewRegistry(tools.Tool{Name: echoTool, Kind: "bench", Adapter: echo{}, Capabilities: caps, Slots: stepClients})
	if err != nil {
		return err
	}
	stores := map[string]*store.Store{}
	for _, role := range []string{"operator", "worker", "dispatcher", "reconciler"} {
		if stores[role], err = d.store(ctx, role, workerConns); err != nil {
			return err
		}
	}
	dispatching := dispatcher.DefaultConfig()
	dispatching.ClaimTTL, dispatching.Margin, dispatching.DrainTimeout = soakClaimTTL, soakClaimTTL/4, time.Second
	disp, err := dispatcher.New(dispatching, stores["dispatcher"], reg, quiet(), dispatcher.Hooks{})
	if err != nil {
		return err
	}
	reconciling := reconciler.DefaultConfig()
	reconciling.Retention = store.Retention{{After: soakArchiveAfter, PurgeAfter: l.purgeAfter}}
	reconciling.ForgetAfter, reconciling.ArchiveEvery, reconciling.ArchivePause = soakForgetAfter, time.Second, 10*time.Millisecond
	rec, err := reconciler.New(reconciling, stores["reconciler"], reg, quiet(), reconciler.Hooks{
		Archived: func(moved store.Archived) { l.archived.Add(int64(moved.Runs)) },
		Purged:   func(_, runs int) { l.purged.Add(int64(runs)) },
	})
	if err != nil {
		return err
	}
	r.start(ctx, disp.Run)
	r.start(ctx, rec.Run)

	operator, returned := stores["operator"], make(chan struct{}, l.clients)
	if err := firstOf(
		runToolWorker(ctx, r, stores["worker"], worker.DefaultConfig().Slots, "bench", caps, l.workflows(returned)...),
		operator.CreateSchedule(ctx, store.NewSchedule{Name: tickFlow, Cron: "@every 1s", Task: store.NewTask{Workflow: tickFlow}}, actor),
		createTasks(ctx, operator, store.NewTask{TaskID: chainFlow, Workflow: chainFlow}),
	); err != nil {
		return err
	}
	for range l.clients {
		r.start(ctx, func(ctx context.Context) error { return submitForever(ctx, operator, returned) })
	}
	r.start(ctx, func(ctx context.Context) error { return l.signalForever(ctx, operator) })
	return nil
}

// workflows returns workflows that each make two calls. A task and a run of the chain also wait for
// a child. A task sends on returned when it ends.
func (l *soakLoad) workflows(returned chan<- struct{}) []workflow.Workflow {
	type request struct {
		Intent string
		Body   json.RawMessage
	}
	tool := workflow.Tool[request, request]{Name: echoTool}
	define := func(name string, count *atomic.Int64, first func(context.Context, *workflow.Run) error, last func() error) workflow.Definition[struct{}, int] {
		return workflow.Define(name, func(ctx context.Context, run *workflow.Run, _ struct{}) (int, error) {
			err := first(ctx, run)
			for _, step := range []protocol.StepID{"a", "b"} {
				if err == nil {
					_, err = tool.Call(ctx, run, step, request{fmt.Sprint(run.RunID(), step), body200})
				}
			}
			if err != nil {
				return 0, err
			}
			count.Add(1)
			return 0, last()
		})
	}
	nothing, succeed := func(context.Context, *workflow.Run) error { return nil }, func() error { return nil }
	child := define(childFlow, &l.children, nothing, succeed)
	callChild := func(ctx context.Context, run *workflow.Run) error {
		_, err := child.Call(ctx, run, "child", struct{}{})
		return err
	}
	task := define(benchFlow, &l.tasks, callChild, func() error {
		select {
		case returned <- struct{}{}:
		default: // the clients have stopped
		}
		return nil
	})
	chain := define(chainFlow, &l.links, func(ctx context.Context, run *workflow.Run) error {
		if _, err := chainSignal.Receive(ctx, run, "next"); err != nil {
			return err
		}
		return callChild(ctx, run)
	}, func() error { return workflow.ContinueAsNew(struct{}{}) })
	return []workflow.Workflow{child, task, chain, define(tickFlow, &l.ticks, nothing, succeed)}
}

// submitForever creates a task whenever one has returned. Ids are random, as an application's may be.
func submitForever(ctx context.Context, operator *store.Store, returned <-chan struct{}) error {
	for {
		if err := createOne(ctx, operator, uuid.NewString(), nil); err != nil {
			return err
		}
		select {
		case <-returned:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// signalForever sends each run of the chain a signal with a key of its own.
func (l *soakLoad) signalForever(ctx context.Context, operator *store.Store) error {
	for n := int64(1); ; n++ {
		key := strconv.FormatInt(n, 10)
		if _, err := operator.SendSignal(ctx, store.Signal{TaskID: chainFlow, Name: string(chainSignal), Key: key, Data: []byte(key)}, actor); err != nil {
			return err
		}
		if err := until(ctx, 30*time.Second, "the chain's next run", func() (bool, error) { return l.links.Load() >= n, nil }); err != nil {
			return err
		}
	}
}
