package workflow_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/workflow"
)

func TestAllOrErrorReturnsValuesInOrder(t *testing.T) {
	t.Parallel()
	newScene(t).run(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
		values, err := workflow.AllOrError(ctx, r, "both", later.Start(ctx, r, "a", "a"), act.Start(ctx, r, "b", "b"))
		// The wait has no entry. A replay must not take it for code that lacks this patch.
		_, _ = r.Patched(ctx, "pause")
		return fmt.Sprint(values), errors.Join(err, r.Sleep(ctx, "rest", time.Hour))
	}, "ok: [a b]", "b a")
}

func TestAllOrErrorSaysWhatMayStillTakeEffect(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	s.env.Slots("slow", 1)
	s.run(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
		_, err := workflow.AllOrError(ctx, r, "all", slow.Start(ctx, r, "sent", "sent"), slow.Start(ctx, r, "unsent", "unsent"),
			now.Start(ctx, r, "child", nil), act.Start(ctx, r, "bad", "declined"))
		partial, _ := errors.AsType[*workflow.PartialError](err)
		_, rejected := errors.AsType[*workflow.CallError](err)
		return fmt.Sprintln(partial.Step, partial.Sent, rejected, errors.Is(err, workflow.ErrMayTakeEffect)), r.Sleep(ctx, "rest", 3*time.Hour)
	}, "ok: bad [sent child] true true", "sent")
}

func TestAllOrErrorStopsAndUndoesTheOtherChildren(t *testing.T) {
	t.Parallel()
	newScene(t).run(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
		_, err := workflow.AllOrError(ctx, r, "all", later.Start(ctx, r, "slow", "never"),
			now.Start(ctx, r, "done", []string{"hold-inherited"}), now.Start(ctx, r, "bad", []string{"a", "declined"}))
		return "", err
	}, "failed: task", "hold-inherited a undo-hold-inherited")
}

func TestRetryResumesWhatAllOrErrorHasStopped(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	s.env.Backlog("slow", time.Minute)
	s.run(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
		values, err := workflow.AllOrError(ctx, r, "all", later.Start(ctx, r, "child", "declined-child"),
			act.Start(ctx, r, "bad", "declined"), slow.Start(ctx, r, "unsent", "unsent"))
		return fmt.Sprint(values), err
	}, "failed:", "")
	s.retry("failed: task", "declined unsent")
	s.retry("ok: [declined-child declined unsent]", "declined unsent declined-child")
}

func TestAllOrErrorTimesOutAsSelectDoes(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	s.env.Backlog("slow", time.Hour)
	s.run(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
		limited, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		_, err := workflow.AllOrError(limited, r, "all", act.Start(ctx, r, "quick", "quick"), slow.Start(ctx, r, "unsent", "unsent"))
		return fmt.Sprint(errors.Is(err, context.DeadlineExceeded), errors.Is(err, workflow.ErrMayTakeEffect)), r.Sleep(ctx, "rest", 3*time.Hour)
	}, "ok: true true", "quick")
}
