// Command userworker is a user's worker. It uses only the released API, and is built against both
// the release and the working tree.
package main

import (
	"context"
	"crypto/rand"
	"os"
	"time"

	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func main() {
	p := runner.Builtins()
	p.Workflows = append(p.Workflows, workflow.New("order", order),
		workflow.New("fallback", fallback), workflow.New("unordered", unordered), workflow.New("resuming", resuming))
	os.Exit(runner.Worker(p))
}

// order writes every kind of journal entry. Its input is the sleep in milliseconds. A worker that
// misreads the journal draws another quote, which no longer matches the charge.
func order(ctx context.Context, run *workflow.Run) (any, error) {
	var sleep time.Duration
	if err := run.Input(&sleep); err != nil {
		return nil, workflow.Fail(err)
	}
	quote, err := workflow.Do(ctx, run, "quote", func(context.Context) (string, error) { return rand.Text(), nil })
	if err != nil {
		return nil, err
	}
	receipt, err := run.Call(ctx, "charge", "pay", map[string]string{"task": string(run.TaskID()), "quote": quote})
	if err != nil {
		return nil, err
	}
	if err := run.Checkpoint(ctx, "charged"); err != nil {
		return nil, err
	}
	return receipt, run.Sleep(ctx, "cool-off", sleep*time.Millisecond)
}
