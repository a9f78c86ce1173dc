package runcheck_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/replay/runcheck"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/framework"
)

// checkAll checks n runs with a recorded model request in the framework.Run "bills", and returns how long that took.
func checkAll(t *testing.T, c *runcheck.Checker, n int) time.Duration {
	t.Helper()
	run, began := recorded(t, "bills:reply.1"), time.Now()
	var replays sync.WaitGroup
	for range n {
		ctx, done, err := c.Admit(t.Context(), run.Workflow)
		if err != nil {
			t.Fatal(err)
		}
		replays.Go(func() {
			defer done()
			if err := c.Check(ctx, run); err != nil {
				t.Error(err)
			}
		})
	}
	replays.Wait()
	return time.Since(began)
}

// Only the first replays wait alone, because until they end nothing shows that the code has changed.
func TestWaitsForAMissingRequestOverlapAfterTheFirstFinding(t *testing.T) {
	t.Parallel()
	for runs, want := range map[int]time.Duration{
		2 * runcheck.Concurrency:  20 * time.Second,
		10 * runcheck.Concurrency: 22 * time.Second,
	} {
		synctest.Test(t, func(t *testing.T) {
			c, _ := setup(t, func(ctx context.Context, run *workflow.Run) error {
				_, err := framework.Run(ctx, run, "bills", func(context.Context) (int, error) { return 0, errors.New("no such node") })
				return err
			})
			if took := checkAll(t, c, runs); took != want || c.Report().Blocking() != runs {
				t.Errorf("%d runs took %s, want %s: %+v", runs, took, want, c.Report())
			}
		})
	}
}
