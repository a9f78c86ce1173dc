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

func TestErrorThatTheCodeHasActedOnIsFinal(t *testing.T) {
	t.Parallel()
	s, attempts := newScene(t), 0
	s.run(func(ctx context.Context, r *workflow.Run, _ int) (_ string, err error) {
		act.Call(ctx, r, "charge", "charge")
		defer func() {
			if err != nil {
				_, undo := act.Call(ctx, r, "refund", "refund")
				err = errors.Join(err, undo)
			}
		}()
		return workflow.Do(ctx, r, "receipt", func(context.Context) (string, error) {
			attempts++
			if attempts == 1 {
				return "", errBoom
			}
			return "paid", nil
		})
	}, "failed: boom", "charge refund")
	s.retry(`step "receipt" was followed by refund`, "charge refund")
}

func TestRetryDoesNotSendACallWhoseFailureWasAnswered(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		call, reaction workflow.StepID
		reacts         func(result string, err error) bool
	}{
		"a fallback with a similar id":   {"carrier-a", "carrier-b", func(_ string, err error) bool { return err != nil }},
		"a refund after an empty result": {"ship", "refund", func(result string, _ error) bool { return result == "" }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newScene(t)
			s.run(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
				result, err := act.Call(ctx, r, c.call, "declined")
				if c.reacts(result, err) {
					act.Call(ctx, r, c.reaction, "reaction")
				}
				return result, err
			}, "failed", "reaction")
			s.retry("it is unclear", "reaction")
		})
	}
}

func TestRetryRestartsNothingOnTopOfARefund(t *testing.T) {
	t.Parallel()
	for name, returned := range map[string]func(error) error{
		"returned": func(err error) error { return err },
		"replaced": func(error) error { return workflow.Fail(errors.New("no stock")) },
	} {
		s, executions := newScene(t), 0
		counted := workflow.Define("now", func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
			executions++
			return workflow.Signal[string]("never").Receive(ctx, r, "never")
		})
		s.env = workflowtest.New(s, counted)
		s.env.SkipReplay = true
		workflowtest.Stub(s.env, "act", func(request string) (string, error) {
			s.effects = append(s.effects, request)
			return "", nil
		})
		s.env.Backlog("ship", time.Hour)
		workflowtest.Stub(s.env, "ship", func(int) (int, error) { t.Error("the call was sent"); return 0, nil })
		s.run(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
			counted.Start(ctx, r, "child", 0)
			workflow.Tool[int, int]{Name: "ship"}.Start(ctx, r, "ship", 0)
			_, err := workflow.Do(ctx, r, "check", func(context.Context) (int, error) { return 0, errBoom })
			act.Call(ctx, r, "refund", "refund")
			return "", returned(err)
		}, "failed", "refund")
		before := executions
		s.retry("it is unclear", "refund")
		if executions != before {
			t.Errorf("%s: the child was resumed", name)
		}
	}
}

func TestRetryRestartsASiblingThatTheErrorCancelled(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	s.run(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
		a, b := now.Start(ctx, r, "a", []string{"declined"}), later.Start(ctx, r, "b", "b")
		if _, err := a.Get(ctx); err != nil {
			return "", errors.Join(err, b.Cancel(ctx))
		}
		return b.Get(ctx)
	}, "failed", "")
	s.retry("ok", "declined b")
}

func TestRetryResumesChildrenFromBeforeAContinuation(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	s.run(func(ctx context.Context, r *workflow.Run, page int) (string, error) {
		if page == 0 {
			later.Start(ctx, r, "payout", "payout")
			return "", workflow.ContinueAsNew(1)
		}
		return act.Call(ctx, r, "close", "declined")
	}, "failed", "")
	s.retry("ok", "declined payout")
}

// The worker may die between the note that ends a run and the write of its failure.
func TestFinalErrorReplaysUntilTheRunHasFailed(t *testing.T) {
	t.Parallel()
	l, attempts := newLedger(), 0
	for range 3 {
		out := l.execute(t.Context(), func(ctx context.Context, r *workflow.Run) (any, error) {
			_, err := workflow.Do(ctx, r, "receipt", func(context.Context) (int, error) { attempts++; return 0, errBoom })
			act.Call(ctx, r, "refund", "refund")
			return nil, err
		})
		if out.Kind != workflow.Failed || attempts != 1 || len(l.records) != 3 {
			t.Fatalf("%+v after %d attempts, with %d records", out, attempts, len(l.records))
		}
	}
}

func TestRefusedStartInAFanOutFailsTheRunAndCanBeRetried(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(context.Context, *workflow.Run, int, bool) workflow.Future[string]{
		"call": func(ctx context.Context, r *workflow.Run, i int, bad bool) workflow.Future[string] {
			request := fmt.Sprint(i)
			if bad {
				request = "\x00"
			}
			return act.Start(ctx, r, numbered("s", i), request)
		},
		"child": func(ctx context.Context, r *workflow.Run, i int, bad bool) workflow.Future[string] {
			var options workflow.ChildOptions
			if bad {
				options.Queue = "a\xff"
			}
			return workflow.Child[[]string, string]("now").StartWith(ctx, r, numbered("s", i), []string{fmt.Sprint(i)}, options)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, fixed := newScene(t), false
			s.run(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
				futures := make([]workflow.Future[string], 3)
				for i := range futures {
					futures[i] = start(ctx, r, i, i == 1 && !fixed)
				}
				_, err := workflow.All(ctx, r, futures...)
				return "", err
			}, "failed", "0 2")
			fixed = true
			s.retry(`step "s-1"`, "0 2")
			s.expect("ok", "0 2 1", func() (string, error) { return workflowtest.RetrySteps[string](s.env, "s-1") })
		})
	}
}

func TestRetryIsRefusedAfterTheCodesOwnUndo(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	s.run(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
		undoable("charge", false).Call(ctx, r, "charge", "charge")
		_, err := act.Call(ctx, r, "ship", "declined")
		return "", errors.Join(err, r.Compensate(ctx, "charge"))
	}, "failed", "charge undo-charge")
	s.expect("the workflow undid", "charge undo-charge", func() (string, error) { return workflowtest.RetrySteps[string](s.env, "ship") })
}

func TestPublishingAgainDoesNotResetTheAttempts(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	attempts := 0
	s.run(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
		_, err := workflow.Do(ctx, r, "quote", func(context.Context) (int, error) { attempts++; return 0, errBoom })
		if attempts > 50 {
			return "endless", nil
		}
		workflow.Do(ctx, r, "explain", func(context.Context) (string, error) { return "closed", nil })
		return "", errors.Join(err, workflow.Publish(ctx, r, "final", "status", "failed"))
	}, "failed: boom", "")
	if got := workflowtest.Published[string](s.env, "status"); attempts < 2 || len(got) != attempts {
		t.Errorf("published %q in %d attempts", got, attempts)
	}
	before := attempts
	s.retry(`step "quote" was followed by explain`, "")
	s.expect("failed: boom", "", func() (string, error) { return workflowtest.RetrySteps[string](s.env) })
	if attempts != before {
		t.Error("an unclear step ran again, although it was not chosen")
	}
}
