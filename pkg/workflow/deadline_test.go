package workflow_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

const signed = workflow.Signal[int]("signed")

func TestReturnedDeadlineEndsTheRun(t *testing.T) {
	t.Parallel()
	for effects, code := range map[string]body{
		"0 1 2": func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
			for i := 0; ; i++ {
				if _, err := act.Call(ctx, r, numbered("remind", i), fmt.Sprint(i)); err != nil {
					return "", err
				}
				if err := r.Sleep(ctx, numbered("wait", i), 2*time.Minute); err != nil {
					return "", err
				}
			}
		},
		"": func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
			every := workflow.Policy{Attempts: 1000, Backoff: 2 * time.Minute, MaxBackoff: 2 * time.Minute}
			return workflow.Step(ctx, r, "poll", every, func(context.Context) (string, error) { return "", errBoom })
		},
		"sent": func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
			return slow.Call(ctx, r, "a", "sent")
		},
	} {
		s := newScene(t)
		s.run(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
			ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
			defer cancel()
			return code(ctx, r, 0)
		}, "deadline exceeded", effects)
		if s.env.Elapsed() != 5*time.Minute {
			t.Errorf("with effects %q, the run took %s", effects, s.env.Elapsed())
		}
	}
}

func TestTimeoutOfALocalStepIsRetried(t *testing.T) {
	t.Parallel()
	attempts := 0
	newScene(t).run(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
		ctx, cancel := context.WithTimeout(ctx, time.Millisecond)
		defer cancel()
		return workflow.Do(ctx, r, "model", func(ctx context.Context) (string, error) {
			attempts++
			if attempts == 1 {
				<-ctx.Done()
				return "", ctx.Err()
			}
			return "reply", nil
		})
	}, "ok: reply", "")
}

func TestNestedDeadlineNeverOutlivesItsParent(t *testing.T) {
	t.Parallel()
	s, errExpired := newScene(t), errors.New("the offer has expired")
	for _, at := range []time.Duration{4, 7, 11} {
		workflowtest.Send(s.env, at*time.Hour, signed, 1)
	}
	s.run(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
		offer, cancel := context.WithTimeoutCause(ctx, 8*time.Hour, errExpired)
		defer cancel()
		for i := range 3 {
			each, cancel := context.WithTimeout(offer, 6*time.Hour)
			defer cancel()
			if _, err := signed.Receive(each, r, numbered("signed", i)); err != nil {
				told := fmt.Sprint(i, errors.Is(err, errExpired), errors.Is(err, context.DeadlineExceeded), errors.Is(context.Cause(offer), errExpired))
				return act.Call(ctx, r, "report", told)
			}
		}
		return act.Call(ctx, r, "pay", "pay")
	}, "ok", "2 true true true")
	if s.env.Elapsed() != 8*time.Hour {
		t.Errorf("the offer expired after %s", s.env.Elapsed())
	}
}

func TestTaskRetryStartsTimeoutsAgain(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	s.run(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
		limited, cancel := context.WithTimeout(ctx, 5*time.Minute)
		defer cancel()
		signed.Receive(limited, r, "optional")
		r.Sleep(ctx, "go-on", 0)
		return act.Call(limited, r, "required", "required")
	}, "deadline exceeded", "")
	s.retry("ok", "required")
}

func TestNowAndTryReceiveReplay(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	workflowtest.Send(s.env, time.Minute, signed, 7)
	s.run(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
		began, _ := workflow.Now(ctx, r, "began")
		_, early, _ := signed.TryReceive(ctx, r, "early")
		r.Sleep(ctx, "sleep", time.Hour)
		n, late, _ := signed.TryReceive(ctx, r, "late")
		ended, err := workflow.Now(ctx, r, "ended")
		return fmt.Sprint(early, late, n, ended.Sub(began).Round(time.Minute)), err
	}, "ok: false true 7 1h0m0s", "")
}
