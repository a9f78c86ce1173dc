package api_test

import (
	"context"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/runtest"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func TestProgressStartsAgainAfterAParallelStepIsStored(t *testing.T) {
	t.Parallel()
	s := setup(t, nil)
	slow := make(chan string, 1)
	quick := make(chan string, 1)
	report := func(ctx context.Context, lines chan string) (bool, error) {
		for {
			select {
			case line := <-lines:
				if line == "" {
					return true, nil
				}
				workflow.Progress(ctx, line)
			case <-ctx.Done():
				return false, ctx.Err()
			}
		}
	}
	runtest.Start(t, s.Scene, workflow.Define("index", func(ctx context.Context, run *workflow.Run, _ struct{}) ([]bool, error) {
		workflow.Progress(ctx, "outside a step")
		return workflow.Map(ctx, run, "page", workflow.Policy{}, []chan string{slow, quick}, report)
	}))
	r := s.follow("index", "")
	slow <- "one"
	r.expect("run", "text page.0 0 one\n")
	quick <- "two"
	r.expect("text page.0 4 two\n")
	inText := r.last.ID
	close(quick)
	r.expect("discard page.0")
	slow <- "three"
	r.expect("text page.0 0 three\n")
	s.follow("index", inText).expect("discard page.0", "text page.0 0 three\n")
	close(slow)
	r.expect("discard page.0", "end succeeded")
}
