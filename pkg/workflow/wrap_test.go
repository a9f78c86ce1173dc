package workflow_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/engine"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/plan"
)

type next = func(context.Context) error

func (s *scene) runWrapped(code body, around workflow.Middleware, want, effects string) {
	s.Helper()
	s.expect(want, effects, func() (string, error) {
		result, err := s.env.RunJSON(workflow.Wrap(workflow.Define("main", code), around), []byte("0"))
		return strings.Trim(string(result), `"`), err
	})
}

func passThrough(ctx context.Context, _ *workflow.Run, next next) { _ = next(ctx) }

func TestReplayIsStrictHoweverTheWorkflowIsWrapped(t *testing.T) {
	t.Parallel()
	type embedding struct{ workflow.Workflow }
	for name, wrap := range map[string]func(workflow.Workflow) workflow.Workflow{
		"middleware": func(wf workflow.Workflow) workflow.Workflow { return workflow.Wrap(wf, passThrough) },
		"options": func(wf workflow.Workflow) workflow.Workflow {
			return workflow.WithOptions(wf, workflow.Options{Errors: []error{errBoom}})
		},
		"embedding": func(wf workflow.Workflow) workflow.Workflow { return embedding{wf} },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newScene(t)
			s.env.SkipReplay = true
			wf := wrap(workflow.Define("w", func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
				deployLater(ctx, r)
				mail := fmt.Sprint("mail-", s.deployed)
				if _, err := act.Call(ctx, r, workflow.StepID(mail), mail); err != nil {
					return "", err
				}
				return "", r.Sleep(ctx, "idle", 2*time.Hour)
			}))
			s.expect("a recorded call was skipped", "mail-false deploy", func() (string, error) {
				_, err := s.env.RunJSON(wf, []byte("0"))
				return "", err
			})
		})
	}
}

func TestWrapKeepsWhatAWorkerReadsFromAWorkflow(t *testing.T) {
	t.Parallel()
	wrapped := workflow.Wrap(workflow.Wrap(plan.New(), passThrough), passThrough)
	_, limited := wrapped.(engine.ResponseLimiter)
	if _, configured := workflow.OptionsOf(wrapped); wrapped.Name() != plan.Name || !limited || configured {
		t.Errorf("name %q, has a limit: %t, has options: %t", wrapped.Name(), limited, configured)
	}
}

func TestMiddlewareCannotChangeTheOutcome(t *testing.T) {
	t.Parallel()
	type key struct{}
	for name, around := range map[string]func(context.Context, next){
		"adds a value":      func(ctx context.Context, next next) { _ = next(ctx) },
		"drops the context": func(_ context.Context, next next) { _ = next(context.WithValue(t.Context(), key{}, "value")) },
		"cancels": func(ctx context.Context, next next) {
			ctx, cancel := context.WithTimeout(ctx, 0)
			defer cancel()
			_ = next(ctx)
		},
		"retries": func(ctx context.Context, next next) { _, _ = next(ctx), next(ctx) },
		"panics":  func(ctx context.Context, next next) { panic(fmt.Sprint(next(ctx))) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			newScene(t).runWrapped(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
				return slow.Call(ctx, r, "act", fmt.Sprint(ctx.Value(key{})))
			}, func(ctx context.Context, _ *workflow.Run, next next) {
				around(context.WithValue(ctx, key{}, "value"), next)
			}, "ok: value", "value")
		})
	}
}

func TestMiddlewareSeesOnlyRealErrors(t *testing.T) {
	t.Parallel()
	var seen []string
	s := newScene(t)
	s.env.SkipReplay = true
	s.runWrapped(func(ctx context.Context, r *workflow.Run, round int) (string, error) {
		if err := r.Sleep(ctx, "idle", time.Hour); err != nil {
			return "", errors.New("reworded")
		}
		if round == 0 {
			return "", workflow.ContinueAsNew(1)
		}
		if !slices.Contains(seen, "panic") {
			panic("oops")
		}
		return "", workflow.Fail(errBoom)
	}, func(ctx context.Context, _ *workflow.Run, next next) {
		err := next(ctx)
		if _, ok := errors.AsType[*workflow.PanicError](err); ok {
			seen = append(seen, "panic")
		} else if err != nil {
			seen = append(seen, err.Error())
		}
	}, "failed: "+errBoom.Error(), "")
	if want := []string{"panic", errBoom.Error()}; !slices.Equal(seen, want) {
		t.Errorf("the middleware saw %q, want %q", seen, want)
	}
}

func TestMiddlewareMustCallNextAndTakeNoStep(t *testing.T) {
	t.Parallel()
	code := func(context.Context, *workflow.Run, int) (string, error) { return "", nil }
	newScene(t).runWrapped(code, func(context.Context, *workflow.Run, next) {}, "did not execute the workflow", "")
	newScene(t).runWrapped(code, func(ctx context.Context, r *workflow.Run, next next) {
		_ = next(ctx)
		_, _ = act.Call(ctx, r, "audit", "audit")
	}, workflow.ErrConcurrentUse.Error(), "")
}
