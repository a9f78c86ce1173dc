// Command soakworker is the standard worker with workflows for the benchmark. It must also build against the previous release.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func callTwice(ctx context.Context, run *workflow.Run, _ int) (int, error) {
	for _, step := range []protocol.StepID{"a", "b"} {
		if _, err := (workflow.Tool[any, json.RawMessage]{Name: "once"}).Call(ctx, run, step, map[string]string{"key": fmt.Sprint(run.RunID(), step)}); err != nil {
			return 0, err
		}
	}
	return 0, nil
}

type calls struct {
	Times   int
	Request json.RawMessage
}

func callInSequence(ctx context.Context, run *workflow.Run, in calls) (_ int, err error) {
	tool := workflow.Tool[json.RawMessage, json.RawMessage]{Name: "keyed"}
	for i := 0; i < in.Times && err == nil; i++ {
		_, err = tool.Call(ctx, run, protocol.StepID(fmt.Sprint("s", i)), in.Request)
	}
	return 0, err
}

// stayBusy never ends or parks. Its steps take the given seconds on average.
func stayBusy(ctx context.Context, run *workflow.Run, seconds int) (_ int, err error) {
	for i := 0; err == nil; i++ {
		_, err = workflow.Do(ctx, run, protocol.StepID(fmt.Sprint("s", i)), func(ctx context.Context) (int, error) {
			select {
			case <-ctx.Done():
			case <-time.After(rand.N(2 * time.Duration(seconds) * time.Second)):
			}
			return i, ctx.Err()
		})
	}
	return 0, err
}

func main() {
	child := workflow.Define("child", callTwice)
	task := workflow.Define("soak", func(ctx context.Context, run *workflow.Run, n int) (int, error) {
		if _, err := child.Call(ctx, run, "child", n); err != nil {
			return 0, err
		}
		return callTwice(ctx, run, n)
	})
	p := runner.Builtins()
	p.Workflows = append(p.Workflows, child, task, workflow.Define("calls", callInSequence), workflow.Define("busy", stayBusy))
	os.Exit(runner.Worker(p))
}
