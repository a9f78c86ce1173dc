package workflowtest_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

func TestPublishHappensOnceAcrossAttemptsAndRuns(t *testing.T) {
	t.Parallel()
	env, tries := workflowtest.New(t), 0
	_, err := workflowtest.Run(env, workflow.Define("count", func(ctx context.Context, run *workflow.Run, n int) (int, error) {
		if err := workflow.Publish(ctx, run, "report", "progress", n); err != nil {
			return 0, err
		}
		if n < 3 {
			return 0, workflow.ContinueAsNew(n + 1)
		}
		return workflow.Do(ctx, run, "flaky", func(context.Context) (int, error) {
			tries++
			if tries == 1 {
				return 0, errors.New("down")
			}
			return 0, nil
		})
	}), 1)
	if got := workflowtest.Published[int](env, "progress"); err != nil || !slices.Equal(got, []int{1, 2, 3}) {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestPublishChecksNameAndSize(t *testing.T) {
	t.Parallel()
	for want, c := range map[string]struct {
		name string
		size int
	}{
		"":                                       {"quote", 16 << 10},
		"name is empty":                          {"", 2},
		"allowed are":                            {"a/b", 2},
		"16385 bytes exceed the limit of 16 KiB": {"quote", 16<<10 + 1},
	} {
		_, err := workflowtest.Run(workflowtest.New(t), workflow.Define("w", func(ctx context.Context, run *workflow.Run, _ int) (int, error) {
			return 0, workflow.Publish(ctx, run, "s", c.name, strings.Repeat("x", c.size-2))
		}), 0)
		if (err == nil) != (want == "") || err != nil && (!errors.Is(err, protocol.ErrInvalid) || !strings.Contains(err.Error(), want)) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
