package workflowtest_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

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
		"":              {"quote", 2 << 20},
		"name is empty": {"", 2},
		"allowed are":   {"a/b", 2},
		"2097153 bytes exceed the limit of 2 MiB": {"quote", 2<<20 + 1},
	} {
		_, err := workflowtest.Run(workflowtest.New(t), workflow.Define("w", func(ctx context.Context, run *workflow.Run, _ int) (int, error) {
			return 0, workflow.Publish(ctx, run, "s", c.name, strings.Repeat("x", c.size-2))
		}), 0)
		if (err == nil) != (want == "") || err != nil && (!errors.Is(err, protocol.ErrInvalid) || !strings.Contains(err.Error(), want)) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestPublishTakesALongTextOfAnyCharacters(t *testing.T) {
	t.Parallel()
	for _, character := range []string{"x", "<", `"`, "\x00", "\x01", "\u2028", "😀"} {
		env, text := workflowtest.New(t), strings.Repeat(character, 256<<10)
		_, err := workflowtest.Run(env, workflow.Define("w", func(ctx context.Context, run *workflow.Run, _ int) (int, error) {
			return 0, workflow.Publish(ctx, run, "s", "answer", text)
		}), 0)
		if got := workflowtest.Published[string](env, "answer"); err != nil || !slices.Equal(got, []string{text}) {
			t.Errorf("%q: got %d values, %v", character, len(got), err)
		}
	}
}

// Releases up to 0.7 refused a value of more than 16 KiB. A run that has handled that error must take the same path on replay.
func TestPublishReplaysARecordedRefusal(t *testing.T) {
	t.Parallel()
	env, upgraded := workflowtest.New(t), false
	_, err := workflowtest.Run(env, workflow.Define("w", func(ctx context.Context, run *workflow.Run, _ int) (int, error) {
		var err error
		if upgraded {
			err = workflow.Publish(ctx, run, "long", "answer", strings.Repeat("x", 17_000))
		} else {
			_, err = workflow.Do(ctx, run, "long", func(context.Context) (int, error) { return 0, workflow.Fail(protocol.ErrInvalid) })
		}
		if errors.Is(err, protocol.ErrInvalid) {
			err = workflow.Publish(ctx, run, "short", "answer", "shortened")
		}
		if err != nil {
			return 0, err
		}
		upgraded = true
		return 0, run.Sleep(ctx, "wait", time.Hour)
	}), 0)
	if got := workflowtest.Published[string](env, "answer"); err != nil || !slices.Equal(got, []string{"shortened"}) {
		t.Errorf("got %d values, %v", len(got), err)
	}
}
