// Command scripted is a worker with two test workflows.
package main

import (
	"context"
	"os"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func main() {
	p := runner.Builtins()
	p.Workflows = append(p.Workflows, workflow.Define("checkpoints", checkpoints), workflow.Define("gated", gated))
	os.Exit(runner.Worker(p))
}

// checkpoints saves the number of checkpoints that its input specifies.
func checkpoints(ctx context.Context, r *workflow.Run, in struct{ N int }) (any, error) {
	for i := range in.N {
		if err := r.Checkpoint(ctx, map[string]int{"i": i + 1}); err != nil {
			return nil, err
		}
	}
	return in.N, nil
}

// gated runs a local step that lasts until a file appears, and then saves a checkpoint. The step
// ignores its context, as CPU-bound code does.
func gated(ctx context.Context, r *workflow.Run, in struct{ File string }) (any, error) {
	attempt := r.Attempt()
	by, err := workflow.Do(ctx, r, protocol.StepID("compute"), func(context.Context) (any, error) {
		if attempt > 1 {
			return os.Getpid(), nil // the second attempt does not wait
		}
		tick := time.NewTicker(20 * time.Millisecond)
		defer tick.Stop()
		for range tick.C {
			if _, err := os.Stat(in.File); err == nil {
				break
			}
		}
		return os.Getpid(), nil
	})
	if err != nil {
		return nil, err
	}
	return by, r.Checkpoint(ctx, by)
}
