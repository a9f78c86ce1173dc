// Command labworker is a worker with two test workflows: one that crashes, and one that is slow.
package main

import (
	"context"
	"encoding/json"
	"os"
	"syscall"
	"time"

	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func main() {
	p := runner.Builtins()
	p.Workflows = append(p.Workflows, workflow.Define("poison", poison), workflow.Define("linger", linger))
	os.Exit(runner.Worker(p))
}

// poison kills its own process, as an out-of-memory kill would.
func poison(ctx context.Context, _ *workflow.Run, _ json.RawMessage) (any, error) {
	if err := syscall.Kill(os.Getpid(), syscall.SIGKILL); err != nil {
		return nil, err
	}
	<-ctx.Done()
	return nil, context.Cause(ctx)
}

// linger runs a local step that lasts until a file appears. It then calls a tool, if the input
// names one.
func linger(ctx context.Context, r *workflow.Run, in struct{ File, Tool string }) (any, error) {
	_, err := workflow.Do(ctx, r, "linger", func(ctx context.Context) (any, error) {
		return true, appeared(ctx, in.File)
	})
	if err != nil || in.Tool == "" {
		return nil, err
	}
	return workflow.Tool[any, json.RawMessage]{Name: in.Tool}.Call(ctx, r, "call", map[string]int{"amount": 1})
}

func appeared(ctx context.Context, file string) error {
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		if _, err := os.Stat(file); err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-tick.C:
		}
	}
}
