//go:build suite

package replay_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func failingStep(context.Context) (string, error) { return "", errors.New("closed") }

// withStatus publishes how c has ended.
func withStatus(c code) code {
	return func(ctx context.Context, r *workflow.Run, input int) (string, error) {
		result, err := c(ctx, r, input)
		workflow.Now(ctx, r, "ended")
		workflow.Publish(ctx, r, "final", "status", map[bool]string{true: "done", false: "failed"}[err == nil])
		return result, err
	}
}

func (p *platform) wantPublished(want string) {
	p.t.Helper()
	if got := p.Text(`SELECT string_agg(payload ->> 'do', ' ' ORDER BY created_at) FROM leasehold.run_journal WHERE payload ? 'publish'`); got != want {
		p.t.Errorf("published %q, want %q", got, want)
	}
}

func TestValueIsPublishedAgainAfterARepeatedFailure(t *testing.T) {
	t.Parallel()
	p := newPlatform(t)
	attempts := 0
	p.deploy(withStatus(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
		_, err := workflow.Do(ctx, r, "quote", func(ctx context.Context) (string, error) {
			attempts++
			if attempts == 1 {
				return failingStep(ctx)
			}
			return "", nil
		})
		if err != nil {
			return "", err
		}
		return flaky.Call(ctx, r, "ship", "ship")
	}))
	p.ends("failed", "")
	p.retry()
	p.ends("ship", "ship")
	p.wantPublished("failed failed done")
}

func TestDoAfterAFailureMakesItUnclear(t *testing.T) {
	t.Parallel()
	p := newPlatform(t)
	p.deploy(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
		_, err := workflow.All(ctx, r, echo.Start(ctx, r, "ann", "ann"), flaky.Start(ctx, r, "bob", "bob"))
		workflow.Do(ctx, r, "unpaid", func(context.Context) (bool, error) { return err != nil, nil })
		return "", err
	})
	p.ends("failed", "ann")
	p.wantStep("bob", "send_again", true)
	p.retryAs(store.RetryTask{}, "unclear", `step "bob" was followed by unpaid`)
}

func TestDryRunListsALocalStepThatHasUsedUpItsAttempts(t *testing.T) {
	t.Parallel()
	for id, policy := range map[workflow.StepID]workflow.Policy{"quote/3": {Attempts: 3, Backoff: time.Millisecond}, "quote": {}} {
		p := newPlatformFor(t, store.NewTask{TaskID: "main", Workflow: "main", Input: []byte("0"), MaxAttempts: 1})
		p.deploy(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
			return workflow.Step(ctx, r, "quote", policy, failingStep)
		})
		p.ends("failed", "")
		p.wantStep(id, "run_again", false)
	}
}

func TestChoiceKeepsAnUnclearFailureThatUsedUpTheAttempts(t *testing.T) {
	t.Parallel()
	p := newPlatformFor(t, store.NewTask{TaskID: "main", Workflow: "main", Input: []byte("0"), MaxAttempts: 2})
	release := func(quote func(context.Context) (string, error)) code {
		return func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
			result, err := workflow.Do(ctx, r, "quote", quote)
			workflow.Do(ctx, r, "unquoted", func(context.Context) (bool, error) { return err != nil, nil })
			return result, err
		}
	}
	p.deploy(release(failingStep))
	p.ends("failed", "")
	p.deploy(release(func(context.Context) (string, error) { return "quoted", nil }))
	p.retryAs(store.RetryTask{}, "unclear", "followed by unquoted")
	p.retryAs(choose(), "")
	p.ends("failed", "")
	p.retryAs(choose("quote"), "")
	p.ends("quoted", "")
}

// wantStep checks a row of a dry run.
func (p *platform) wantStep(id workflow.StepID, action string, unclear bool) {
	p.t.Helper()
	plan, err := p.Operator.PlanRetry(p.t.Context(), store.RetryTask{TaskID: "main"})
	if !slices.ContainsFunc(plan.Steps, func(s store.RetryStep) bool { return s.StepID == id && s.Action == action && s.Unclear == unclear }) {
		p.t.Errorf("dry run: %+v, %v", plan, err)
	}
}
