package shop

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/pkg/workflow"
)

// In the fixtures up to 0.9, the runs of these workflows were written without strict replay, and with untyped calls.

// order sleeps after its charge, for the milliseconds in its input. A worker that misreads the journal
// draws another quote, which no longer matches the charge.
var order = workflow.Define("order", func(ctx context.Context, run *workflow.Run, milliseconds int) (json.RawMessage, error) {
	quote, err := workflow.Do(ctx, run, "quote", func(context.Context) (string, error) { return rand.Text(), nil })
	if err != nil {
		return nil, err
	}
	pay := workflow.Tool[map[string]string, json.RawMessage]{Name: "pay"}
	receipt, err := pay.Call(ctx, run, "charge", map[string]string{"task": string(run.TaskID()) + "/charge", "quote": quote})
	if err != nil {
		return nil, err
	}
	if err := run.Checkpoint(ctx, "charged"); err != nil {
		return nil, err
	}
	return receipt, run.Sleep(ctx, "cool-off", time.Duration(milliseconds)*time.Millisecond)
})

// approved makes the effect of one business intent, once an operator has approved it.
func approved(ctx context.Context, run *workflow.Run, name string) error {
	_, err := held.Call(ctx, run, workflow.StepID(name), intentOf(run, name))
	return err
}

// resuming skips the steps before its checkpoint.
var resuming = workflow.Define("resuming", func(ctx context.Context, run *workflow.Run, _ struct{}) (int, error) {
	var next int
	if _, err := run.LastCheckpoint(&next); err != nil {
		return 0, err
	}
	for ; next < 4; next++ {
		if err := errors.Join(approved(ctx, run, fmt.Sprint(next)), run.Checkpoint(ctx, next+1)); err != nil {
			return 0, err
		}
	}
	return next, nil
})

// unordered stands for a loop over a map. It takes its steps in reverse while the site has the file "reversed".
var unordered = workflow.Define("unordered", func(ctx context.Context, run *workflow.Run, _ struct{}) (int, error) {
	names := []string{"a", "b"}
	if siteHas("reversed") {
		names = []string{"b", "a"}
	}
	for _, name := range names {
		if err := approved(ctx, run, name); err != nil {
			return 0, err
		}
	}
	return len(names), nil
})
