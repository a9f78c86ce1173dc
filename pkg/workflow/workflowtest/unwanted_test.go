package workflowtest_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

func TestCancelEndsAResumableCallAndGetWaitsForIt(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		inChild, timesOut, cancels, asAgent bool
		want                                string
	}{
		"call":            {cancels: true, want: "1:0 2:2 stopped got"},
		"child":           {inChild: true, cancels: true, want: "1:0 2:2 stopped got"},
		"after a timeout": {timesOut: true, cancels: true, want: "1:0 got 2:2 stopped"},
		"only a timeout":  {timesOut: true, want: "1:0 got 2:2"},
		"by an agent":     {cancels: true, asAgent: true, want: "1:0 2:2 got"},
		"no cancel":       {want: "1:0 2:2 got"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var work counter
			count := functool.Define("count", functool.Options{Resumable: true, Timeout: time.Minute}, work.count)
			child := workflow.Define("child", func(ctx context.Context, run *workflow.Run, _ int) (int, error) {
				return count.Call(ctx, run, "count", 0)
			})
			env := workflowtest.New(t, child)
			env.UseTools(count.Factory())
			workflowtest.Interrupt(env, "count", workflowtest.Shutdown, at(2))
			_, err := workflowtest.Run(env, workflow.Define("w", func(ctx context.Context, run *workflow.Run, _ int) (int, error) {
				start := count.Start
				if c.inChild {
					start = child.Start
				}
				f := start(ctx, run, "work", 0)
				if err := run.Sleep(ctx, "wait", time.Second); err != nil {
					return 0, err
				}
				if c.timesOut {
					limited, stop := workflow.WithTimeout(ctx, run, "limit", time.Second)
					defer stop()
					if _, err := f.Get(limited); !errors.Is(err, context.DeadlineExceeded) {
						return 0, fmt.Errorf("no timeout: %w", err)
					}
				}
				if c.asAgent {
					ctx = stepctx.WithOnlyUnsent(ctx)
				}
				if c.cancels {
					if err := f.Cancel(ctx); err != nil {
						return 0, err
					}
				}
				_, _ = f.Get(ctx) // the events show the outcome
				_, err := workflow.Do(ctx, run, "note", func(context.Context) (bool, error) {
					work.events = append(work.events, "got")
					return true, nil
				})
				return 0, err
			}), 0)
			if events := strings.Join(work.events, " "); err != nil || events != c.want {
				t.Errorf("events %q and error %v, want %q", events, err, c.want)
			}
		})
	}
}
