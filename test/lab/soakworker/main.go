// Command soakworker is the standard worker with a task for the benchmark. It must also build against the previous release.
package main

import (
	"context"
	"fmt"
	"os"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func callTwice(ctx context.Context, run *workflow.Run, _ int) (int, error) {
	for _, step := range []protocol.StepID{"a", "b"} {
		if _, err := run.Call(ctx, step, "once", map[string]string{"key": fmt.Sprint(run.RunID(), step)}); err != nil {
			return 0, err
		}
	}
	return 0, nil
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
	p.Workflows = append(p.Workflows, child, task)
	os.Exit(runner.Worker(p))
}
