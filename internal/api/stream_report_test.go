package api_test

import (
	"context"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/runtest"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// reportLines reports each line as progress, until an empty one.
func reportLines(ctx context.Context, lines chan string) (bool, error) {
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

func TestProgressStartsAgainAfterAParallelStepIsStored(t *testing.T) {
	t.Parallel()
	s := setup(t, nil)
	slow := make(chan string, 1)
	quick := make(chan string, 1)
	runtest.Start(t, s.Scene, workflow.Define("index", func(ctx context.Context, run *workflow.Run, _ struct{}) ([]bool, error) {
		workflow.Progress(ctx, "outside a step")
		return workflow.Map(ctx, run, "page", workflow.Policy{}, []chan string{slow, quick}, reportLines)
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

func TestNewestProgressReplacesAFullStream(t *testing.T) {
	t.Parallel()
	s := setup(t, nil)
	lines := make(chan string, 1)
	runtest.Start(t, s.Scene, workflow.Define("index", func(ctx context.Context, run *workflow.Run, _ struct{}) ([]bool, error) {
		return workflow.Map(ctx, run, "page", workflow.Policy{}, []chan string{lines}, reportLines)
	}))
	r := s.follow("index", "")
	full := strings.Repeat("x", 256<<10-2)
	lines <- full
	r.expect("run", "text page.0 0 "+full+"\n")
	inText := r.last.ID
	lines <- "newer"
	r.expect("discard page.0", "text page.0 0 newer\n")
	lines <- full + "\nnewest"
	r.expect("text page.0 6 newest\n")
	s.follow("index", inText).expect("discard page.0", "text page.0 0 newer\nnewest\n")
	close(lines)
	r.expect("discard page.0", "end succeeded")
}
