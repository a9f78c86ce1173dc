//go:build suite

package replay_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
)

var refundable = workflow.Tool[string, string]{Name: "echo", Compensate: &workflow.Compensation{Tool: "echo", Request: "refund"}}

// choose returns a retry that names exactly these steps.
func choose(steps ...protocol.StepID) store.RetryTask { return store.RetryTask{Steps: &steps} }

// retryAs requires that a retry and its dry run end alike. The refusal must contain each part, or
// lack it if it starts with "!".
func (p *platform) retryAs(r store.RetryTask, refusal string, parts ...string) {
	p.t.Helper()
	r.TaskID = "main"
	r.Actor = store.Actor{Name: "ann", Reason: "test"}
	plan, err := p.Operator.PlanRetry(p.t.Context(), r)
	p.must(err)
	_, err = p.Operator.RetryTask(p.t.Context(), r)
	if plan.Refusal != refusal || (err == nil) != (refusal == "") || err != nil && err.Error() != plan.Message {
		p.t.Fatalf("want refusal %q; dry run: %+v; retry: %v", refusal, plan, err)
	}
	for _, part := range parts {
		if text, absent := strings.CutPrefix(part, "!"); strings.Contains(plan.Message, text) == absent {
			p.t.Errorf("want %q in: %s", part, plan.Message)
		}
	}
}

func TestUnclearRefusalAdvisesToRepeatNoUnclearStep(t *testing.T) {
	t.Parallel()
	p := newPlatform(t)
	p.deploy(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
		if _, err := flaky.Call(ctx, r, "card", "card"); err != nil {
			echo.Call(ctx, r, "wallet", "wallet")
		}
		if _, err := flaky.Call(ctx, r, "ship", "ship"); err != nil {
			return "", fmt.Errorf("%w: %w", errors.New("shipping"), err)
		}
		return "shipped", nil
	})
	p.ends("failed", "wallet")
	p.retryAs(store.RetryTask{}, "unclear", `step "card" was followed by wallet, ship`, "leasehold task retry main --step= --reason test", "!--step card")
	p.retryAs(choose(), "")
	p.ends("shipped", "ship wallet")
}

func TestRetryAfterTheCodesOwnUndoNeedsRepeatEffects(t *testing.T) {
	t.Parallel()
	for undone, effects := range map[workflow.StepID]string{"charge": "charge refund", "hotel": "book unbook"} {
		p := newPlatform(t)
		p.deploy(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
			if undone == "charge" {
				refundable.Call(ctx, r, undone, "charge")
			} else {
				helper.Call(ctx, r, undone, "book")
			}
			_, err := flaky.Call(ctx, r, "ship", "ship")
			return "", errors.Join(err, r.Compensate(ctx, undone))
		})
		p.ends("failed", effects)
		effect := p.Text(`SELECT operation_id FROM leasehold.tool_operations ORDER BY created_at LIMIT 1`)
		ship := choose("ship")
		p.retryAs(ship, "undo_followed", effect, "leasehold task retry main --fresh --reason test")
		p.retryAs(choose(), "")
		p.ends("failed", effects)
		p.retryAs(ship, "undo_followed", effect)
		ship.RepeatEffects = true
		p.retryAs(ship, "")
	}
}

func TestUndoBeforeAFailureDoesNotPreventItsRetry(t *testing.T) {
	t.Parallel()
	p := newPlatform(t)
	p.deploy(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
		refundable.Call(ctx, r, "charge", "charge")
		r.Compensate(ctx, "charge")
		return flaky.Start(ctx, r, "mail", "mail").Get(ctx)
	})
	p.ends("failed", "charge refund")
	p.retryAs(store.RetryTask{}, "")
	p.ends("mail", "charge mail refund")
}

func TestFreshRetryCountsOnlyEffectsThatWereNotUndone(t *testing.T) {
	t.Parallel()
	for mode, effects := range map[string]string{"payout": "charge payout refund", "book": "book charge refund unbook"} {
		p := newPlatform(t)
		p.deploy(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
			helper.Call(ctx, r, "child", mode)
			refundable.Call(ctx, r, "charge", "charge")
			return flaky.Call(ctx, r, "ship", "ship")
		})
		p.ends("failed", effects)
		p.retryAs(store.RetryTask{}, "compensated", "leasehold task retry main --fresh --reason test", "!--repeat-effects")
		if mode == "book" {
			p.retryAs(store.RetryTask{Fresh: true}, "")
			continue
		}
		payout := p.Text(`SELECT operation_id FROM leasehold.tool_operations WHERE step_id = 'call'`)
		p.retryAs(store.RetryTask{Fresh: true}, "effects_exist", payout, "!/charge/")
	}
}
