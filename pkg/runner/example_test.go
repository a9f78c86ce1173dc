package runner_test

import (
	"context"
	"os"

	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// This runs a worker with a custom workflow and the built-in ones.
func Example() {
	greet := workflow.Define("greet", func(_ context.Context, _ *workflow.Run, name string) (string, error) {
		return "hello, " + name, nil
	})
	p := runner.Builtins()
	p.Workflows = append(p.Workflows, greet)
	os.Exit(runner.Worker(p))
}
