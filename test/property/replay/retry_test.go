//go:build suite

package replay_test

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// retrier retries a trial's task with the chosen steps, and waits for its end. The error is a refusal.
type retrier func(steps *[]protocol.StepID) (ending, error)

// retryFailure retries a task that has failed. If that fails too, it removes the causes and retries again.
func (t *trial) retryFailure(retry retrier, ended func(ending)) {
	end := t.retryOnce(retry)
	ended(end)
	if end.Status != "failed" || !t.isRepairable() {
		return
	}
	t.repaired.Store(true)
	// A retry repeats the failures that the code has returned. It may then come to that of another future.
	for range 1 + strings.Count(t.String(), `"Futures"`)*maxFutures {
		if end.Status == "failed" {
			end = t.retryOnce(retry)
		}
	}
	ended(end)
}

// retryOnce repeats the unclear steps of a refusal, unless the program may have replaced one.
func (t *trial) retryOnce(retry retrier) ending {
	end, refusal := retry(nil)
	if steps := stepsIn(refusal); steps != nil && !has(t.Body, statement.reacts) {
		t.use("RetrySteps")
		end, refusal = retry(&steps)
	}
	if refusal != nil {
		return t.ending("refused", report{})
	}
	return end
}

var unclearStep = regexp.MustCompile(`[:;] step "([^"]+)"`)

func stepsIn(refusal error) (steps []protocol.StepID) {
	_, list, _ := strings.Cut(fmt.Sprint(refusal), "it is unclear")
	for _, match := range unclearStep.FindAllStringSubmatch(list, -1) {
		steps = append(steps, protocol.StepID(match[1]))
	}
	return steps
}

// reacts reports whether a statement makes a call because another has failed.
func (s statement) reacts() bool {
	return s.Kind == "defer" || s.Kind == "cards" || s.Variant == "select" ||
		s.OnError == "fallback" && slices.Contains([]string{"call", "child", "group"}, s.Kind)
}

// isRepairable reports whether an operator can remove every cause of a failure. A program's own timeouts and
// cancellations stay.
func (t *trial) isRepairable() bool {
	return !has(t.Body, func(s statement) bool {
		return s.Kind == "signal" || s.Kind == "scope" && s.Variant != "long" || s.hasOwnTimeout() || s.Variant == "cancel"
	})
}

// retrier also compares each retry with its dry run.
func (w *world) retrier(t *trial) retrier {
	return func(steps *[]protocol.StepID) (ending, error) {
		r := store.RetryTask{TaskID: protocol.TaskID(t.name), Steps: steps, Actor: tester}
		plan, err := w.scene.Operator.PlanRetry(w.ctx, r)
		w.check(err)
		before := w.starts(t)
		if refusal := w.retryTask(r); refusal != nil {
			t.mispredictions.unless(plan.Refusal != "", prediction, refusal.Error())
			return ending{}, refusal
		}
		end := w.end(t)
		// These two modes go on to retry by themselves.
		if t.mode == interrupted || t.mode == mixed {
			return end, nil
		}
		after := w.starts(t)
		for _, s := range plan.Steps {
			id := string(s.StepID[strings.LastIndex(string(s.StepID), "/")+1:])
			listed, happened := s.Action == "send_again" || s.Action == "restart", after[id] > before[id]
			mustHappen := end.Status == "succeeded" && t.isRepairable() && !has(t.Body, statement.reacts) && t.mode != purged
			t.mispredictions.unless(listed == happened || listed && !mustHappen || s.Action == "run_again", prediction, fmt.Sprint(s.StepID, ": ", s.Action))
		}
		return end, nil
	}
}

const prediction = "a retry does what its dry run lists"

// starts counts the operations of each step, and the resumed runs of each child.
func (w *world) starts(t *trial) map[string]int {
	return query[map[string]int](w, `WITH run AS (SELECT * FROM (TABLE leasehold.agent_runs UNION ALL TABLE leasehold.archived_runs) r WHERE tenant_id = $1)
		SELECT json_object_agg(id, n) FROM (SELECT id, count(*) AS n FROM (
			SELECT step_id AS id FROM (TABLE leasehold.tool_operations UNION ALL TABLE leasehold.archived_operations) o JOIN run USING (run_id)
			UNION ALL SELECT split_part(task_id, '/', 3) FROM run WHERE resumed_from IS NOT NULL) x GROUP BY 1) y`, t.name)
}

// forkedSQL selects a reason for which unchanged code may block a run b. In its own line, a call or child timed out before
// its start in one release. After a retry, the other release has started it under its own name. Each has then taken its own path.
const forkedSQL = `EXISTS (WITH entry AS (SELECT a.depth, j.* FROM leasehold.run_ancestry(b.run_id) a JOIN leasehold.run_journal j USING (run_id)),
			start AS (SELECT * FROM entry WHERE kind = 'plan' OR payload ? 'child')
		SELECT FROM entry timeout JOIN start ON start.depth < timeout.depth
			AND (timeout.step_id = start.step_id || '` + renamed + `' OR start.step_id = timeout.step_id || '` + renamed + `')
		WHERE timeout.payload -> 'note' ? 'expired' AND timeout.step_id NOT IN (SELECT step_id FROM start))`

func TestReleasesThatForkAtATimeoutBothBlock(t *testing.T) {
	t.Parallel()
	release := func(step workflow.StepID, timeout time.Duration, pauses bool) code {
		return func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
			limited, cancel := context.WithTimeout(ctx, timeout)
			defer cancel()
			_, err := echo.Call(limited, r, step, "pay")
			if pauses {
				return "", r.Sleep(ctx, step+".pause", time.Hour)
			}
			if err != nil {
				number.Receive(ctx, r, "ask")
			}
			return echo.Call(ctx, r, "ship", "ship")
		}
	}
	p := newPlatform(t)
	for i, step := range []workflow.StepID{"pay", "pay" + renamed} {
		p.deploy(release(step, time.Duration(i)*time.Hour, true))
		p.until(`EXISTS (SELECT FROM leasehold.run_journal WHERE step_id = '` + string(step) + `.pause')`)
		if forked := p.holds(`SELECT bool_or(` + forkedSQL + `) FROM leasehold.agent_runs b`); forked != (i == 1) {
			t.Fatalf("forked is %t after release %d", forked, i+1)
		}
		p.must(p.stop())
		p.must(p.Operator.CancelRun(t.Context(), p.run(), tester))
		p.retry()
	}
	p.signal(`1`)
	for i, skipped := range []string{renamed, "ask"} {
		p.deploy(release([]workflow.StepID{"pay", "pay" + renamed}[i], time.Hour, false))
		p.until(`EXISTS (SELECT FROM leasehold.blocked_runs() WHERE mismatch ->> 'recorded' LIKE '%` + skipped + `%')`)
	}
	checkEnd(t, "", "", p.effects, "pay")
}

func TestRejectionThatALaterRunReadsIsRetried(t *testing.T) {
	t.Parallel()
	p := newPlatform(t)
	p.deploy(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
		pay := flaky.Start(ctx, r, "pay", "pay")
		number.Receive(ctx, r, "wait")
		echo.Call(ctx, r, "pack", "pack")
		return pay.Get(ctx)
	})
	p.until(`EXISTS (SELECT FROM leasehold.tool_operations WHERE status = 'failed_final')`)
	p.must(p.Operator.CancelRun(t.Context(), p.run(), tester))
	p.retry()
	p.signal(`1`)
	p.ends("failed", "pack")
	p.retry()
	p.until(`EXISTS (SELECT FROM leasehold.blocked_runs()) OR NOT EXISTS (SELECT FROM leasehold.worker_leases)`)
	checkEnd(t, "", "", p.effects, "pack pay")
}
