package main

import (
	"context"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/worker"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func childExperiment() experiment {
	return experiment{
		Name: "children", Row: "a parent with 1,000 children against 1,000 tasks",
		Figures: []figure{{
			Name: "children_vs_tasks", Unit: "ms", Baseline: "1,000 tasks created in a batch and run", Goal: ratioAtMost(3),
			What: "time from the creation of a parent that starts 1,000 empty children and waits for all, to its end",
		}},
		Run: func(ctx context.Context, b *bench, r *recorder) error {
			got, err := b.compare(ctx, b.fanOutSide("parent with children", true), b.fanOutSide("tasks in a batch", false))
			if err != nil {
				return err
			}
			r.ratio("children_vs_tasks", got[0].each(sample.millis), got[1].each(sample.millis))
			return nil
		},
	}
}

const childFlow = "child"

// fanOutSide times empty runs on a warm worker with default slots. Either a parent starts them, or
// an operator creates them in one call.
func (b *bench) fanOutSide(name string, withParent bool) side {
	return b.inNewDatabase(name, func(ctx context.Context, d *database) (_ sample, err error) {
		operator, err := d.store(ctx, "operator", 2)
		if err != nil {
			return sample{}, err
		}
		var parents, children atomic.Int64
		child := workflow.Define(childFlow, func(_ context.Context, _ *workflow.Run, i int) (int, error) {
			children.Add(1)
			return i, nil
		})
		parent := workflow.Define(benchFlow, func(ctx context.Context, run *workflow.Run, n int) (int, error) {
			started := make([]workflow.Future[int], n)
			for i := range started {
				started[i] = child.Start(ctx, run, protocol.StepID(strconv.Itoa(i)), i)
			}
			results, err := workflow.All(ctx, run, started...)
			if err == nil {
				parents.Add(1)
			}
			return len(results), err
		})
		loops, life := newRoles(ctx)
		defer func() { err = firstOf(err, loops.stop()) }()
		if err := startWorker(life, loops, d, worker.DefaultConfig().Slots, parent, child); err != nil {
			return sample{}, err
		}
		execute := func(prefix string, n int) error {
			parents.Store(0)
			children.Store(0)
			if withParent {
				if err := createOne(ctx, operator, prefix, []byte(strconv.Itoa(n))); err != nil {
					return err
				}
				return finished(ctx, d, benchFlow, 1, &parents, time.Minute)
			}
			tasks := make([]store.NewTask, n)
			for i := range tasks {
				tasks[i] = store.NewTask{TaskID: protocol.TaskID(fmt.Sprintf("%s-%d", prefix, i)), Workflow: childFlow, Input: []byte(strconv.Itoa(i))}
			}
			if err := createTasks(ctx, operator, tasks...); err != nil {
				return err
			}
			return finished(ctx, d, childFlow, n, &children, time.Minute)
		}
		if err := execute("warm", b.warmRuns()); err != nil {
			return sample{}, err
		}
		n, began := b.opts.size(1000, 30), time.Now()
		err = execute("task", n)
		return sample{Items: n, Elapsed: time.Since(began)}, err
	})
}
