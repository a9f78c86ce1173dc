//go:build suite

package replay_test

import (
	"context"
	"fmt"
	"reflect"
	"strconv"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func TestCancellationReachesGrandchildrenAndRetryResumesThem(t *testing.T) {
	t.Parallel()
	p := newPlatform(t)
	p.deploy(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
		return helper.Call(ctx, r, "child", "nest")
	})
	p.parked(3)
	p.must(p.Operator.CancelRun(t.Context(), p.run(), tester))
	p.ends("cancelled", "")
	plan, err := p.Operator.PlanRetry(t.Context(), store.RetryTask{TaskID: "main", Fresh: true})
	if err != nil || plan.Refusal != "" {
		t.Fatalf("the children had no effect that a fresh retry could repeat: %+v, %v", plan, err)
	}
	p.retry()
	p.parked(3)
	grandchild := protocol.TaskID(p.Text(`SELECT (SELECT task_id FROM leasehold.agent_tasks WHERE task_id LIKE '%/grandchild')`))
	_, err = p.Operator.SendSignal(t.Context(), store.Signal{TaskID: grandchild, Name: "number", Data: []byte("1")}, tester)
	p.must(err)
	p.ends("signalled", "")
}

func TestRetryRepeatsOnlyTheFuturesThatFailed(t *testing.T) {
	t.Parallel()
	p := newPlatform(t)
	p.deploy(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
		values, err := workflow.All(ctx, r, flaky.Start(ctx, r, "a", "a"), helper.Start(ctx, r, "b", "flaky"),
			flaky.Start(ctx, r, "c", "c"), echo.Start(ctx, r, "d", "d"), helper.Start(ctx, r, "e", "e"))
		return fmt.Sprint(values), err
	})
	p.ends("failed", "before d e")
	p.retry()
	p.ends("[a flaky c d e]", "a before c d e flaky")
}

func TestRetrySendsACallThatTimedOutButNotOneThatLost(t *testing.T) {
	t.Parallel()
	p := newPlatform(t)
	with := func(tool workflow.Tool[string, string], timeout time.Duration) code {
		return func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
			workflow.Select(ctx, r, "race", tool.Start(ctx, r, "loser", "loser"), workflow.Timer(ctx, r, "timer", 0))
			ctx, cancel := context.WithTimeout(ctx, timeout)
			defer cancel()
			return tool.Call(ctx, r, "late", "late")
		}
	}
	p.deploy(with(held, 500*time.Millisecond))
	p.ends("failed", "")
	p.deploy(with(echo, time.Hour))
	p.retry()
	p.ends("late", "late")
}

func (p *platform) blocks(reason string) {
	p.t.Helper()
	p.until(`EXISTS (SELECT FROM leasehold.blocked_runs() WHERE mismatch ->> 'reason' LIKE '%` + reason + `%')`)
}

func TestRetryDoesNotRestartAChildThatHadAFallback(t *testing.T) {
	t.Parallel()
	p := newPlatform(t)
	p.deploy(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
		_, err := helper.Call(ctx, r, "child", "flaky")
		if err != nil {
			echo.Call(ctx, r, "fallback", "fallback")
		}
		return "", err
	})
	p.ends("failed", "before fallback")
	p.retryAs(store.RetryTask{}, "unclear", `step "child" was followed by fallback`)
}

func TestChangedCodeBlocksUntilItIsRolledBack(t *testing.T) {
	t.Parallel()
	version := func(child protocol.StepID, input string, step protocol.StepID, signal workflow.Signal[int]) code {
		return func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
			helper.Call(ctx, r, child, input)
			signal.Receive(ctx, r, step)
			n, err := number.Receive(ctx, r, "last")
			return strconv.Itoa(n), err
		}
	}
	p := newPlatform(t)
	p.signal(`1`)
	p.deploy(version("child", "a", "first", number))
	p.until(`EXISTS (SELECT FROM leasehold.run_waits WHERE operations = '{number}')`)
	p.must(p.stop())
	p.signal(`2`)
	for reason, changed := range map[string]code{
		"was skipped":        version("renamed", "a", "first", number),
		"the child changed":  version("child", "b", "first", number),
		"another step id":    version("child", "a", "renamed", number),
		"the signal changed": version("child", "a", "first", "other"),
	} {
		p.deploy(changed)
		p.blocks(reason)
	}
	p.deploy(version("child", "a", "first", number))
	p.ends("2", "a")
}

func TestArrivalTimeDecidesAfterAnOutage(t *testing.T) {
	t.Parallel()
	waits := map[string]code{
		"select": func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
			first, err := workflow.Select(ctx, r, "race", workflow.Timer(ctx, r, "late", time.Hour), number.Next(ctx, r, "in-time"))
			return string(first.Winner), err
		},
		"timeout": func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
			ctx, cancel := context.WithTimeout(ctx, time.Hour)
			defer cancel()
			_, err := number.Receive(ctx, r, "wait")
			return map[bool]string{true: "in-time", false: "late"}[err == nil], nil
		},
	}
	for name, wait := range waits {
		for want, age := range map[string]string{"in-time": "90 minutes", "late": "30 minutes"} {
			t.Run(name+" "+want, func(t *testing.T) {
				t.Parallel()
				p := newPlatform(t)
				p.deploy(wait)
				p.parked(1)
				p.must(p.stop())
				p.signal(`1`)
				p.Exec(`BEGIN; SET LOCAL session_replication_role = replica;
					UPDATE leasehold.run_journal SET created_at = created_at - interval '2 hours';
					UPDATE leasehold.lease_journal SET created_at = created_at - interval '2 hours';
					UPDATE leasehold.run_events SET created_at = created_at - interval '` + age + `'; COMMIT`)
				p.deploy(wait)
				p.ends(want, "")
			})
		}
	}
}

func TestInvalidAnswerReopensTheQuestion(t *testing.T) {
	t.Parallel()
	p := newPlatform(t)
	p.deploy(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
		answer, err := workflow.Signal[struct{ OK bool }](number).Ask(ctx, r, "ask", "Ship it?").Get(ctx)
		return fmt.Sprint(answer), err
	})
	p.parked(1)
	p.signal(`{"OKAY": true}`)
	p.parked(1)
	open, err := p.Operator.ListQuestions(t.Context(), store.Page{})
	want := protocol.Question{Step: "ask", Signal: "number", Text: "Ship it?", Example: []byte(`{"OK": false}`), Problem: `unknown field "OKAY"`}
	if err != nil || len(open) != 1 || !reflect.DeepEqual(open[0].Question, want) {
		t.Fatalf("questions: %+v, %v", open, err)
	}
	p.signal(`{"OK": true}`)
	p.ends("{true}", "")
}

func TestPatchedIsFalseWhenReplayingPastStartAndGet(t *testing.T) {
	t.Parallel()
	version := func(marked bool) code {
		return func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
			child, patched := helper.Start(ctx, r, "child", "a"), false
			if marked {
				patched, _ = r.Patched(ctx, "new")
			}
			child.Get(ctx)
			_, err := number.Receive(ctx, r, "wait")
			return strconv.FormatBool(patched), err
		}
	}
	p := newPlatform(t)
	p.deploy(version(false))
	p.until(`EXISTS (SELECT FROM leasehold.run_waits WHERE operations = '{number}')`)
	p.deploy(version(true))
	p.signal(`1`)
	p.ends("false", "a")
}

func TestTimeoutReportsAnEarlierVersionInFlight(t *testing.T) {
	t.Parallel()
	p := newPlatform(t)
	p.deploy(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
		_, err := workflow.All(ctx, r, slow.Start(ctx, r, "a", "a"), slow.Start(ctx, r, "b", "b"), echo.Start(ctx, r, "c", "c"))
		return "", err
	})
	p.until(`(SELECT count(*) FROM leasehold.tool_operations WHERE status <> 'prepared') = 3`)
	p.deploy(func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
		v2 := workflow.Tool[string, string]{Name: "slow", Version: 2}
		expired, cancel := context.WithTimeout(ctx, 0)
		defer cancel()
		_, a := v2.Call(expired, r, "a", "a2")
		_, b := v2.Start(expired, r, "b", "b2").Get(ctx)
		echo.Call(ctx, r, "c", "c")
		return classify(a) + "; " + classify(b), r.Sleep(ctx, "moved-on", 0)
	})
	p.Exec(`SELECT leasehold.wake_runs(ARRAY[run_id], operations) FROM leasehold.run_waits`) // in case it was parked
	p.ends("timeout, sent; timeout, sent", "a b c")
}
