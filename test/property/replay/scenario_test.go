//go:build suite

package replay_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

type scenario struct {
	code code
	// signals are sent before the task starts.
	signals       []string
	want, effects string
}

var scenarios = map[string]scenario{
	"early signals arrive in order and an invalid one is skipped": {
		signals: []string{`1`, `"two"`, `3`, `4`}, want: "1 [3 4]",
		code: func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
			first, _ := number.Receive(ctx, r, "a")
			rest, err := workflow.All(ctx, r, number.Next(ctx, r, "b"), number.Next(ctx, r, "c"))
			return fmt.Sprint(first, rest), err
		},
	},
	"a returned signal timeout fails the run and compensates": {
		want: "failed", effects: "charge refund",
		code: func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
			charge := echo
			charge.Compensate = &workflow.Compensation{Tool: "echo", Request: "refund"}
			charge.Call(ctx, r, "charge", "charge")
			return "", getBriefly(ctx, number.Next(ctx, r, "never"))
		},
	},
	"a timeout cancels an unsent call": {
		want: "timeout timeout",
		code: func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
			limited, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
			defer cancel()
			_, err := held.Call(limited, r, "a", "a")
			return classify(err) + " " + classify(getBriefly(ctx, held.Start(ctx, r, "b", "b"))), nil
		},
	},
	"a timeout reports a sent call": {
		want: "timeout, sent", effects: "a b",
		code: func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
			a := slow.Start(ctx, r, "a", "a")
			echo.Call(ctx, r, "b", "b")
			return classify(getBriefly(ctx, a)), r.Sleep(ctx, "moved-on", 0)
		},
	},
	"select cancels unsent losers and reports sent ones": {
		want: "{c [a]} a call cancelled", effects: "a c",
		code: func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
			a, b, c := slow.Start(ctx, r, "a", "a"), held.Start(ctx, r, "b", "b"), echo.Start(ctx, r, "c", "c")
			first, _ := workflow.Select(ctx, r, "race", a, b, c, number.Next(ctx, r, "d"), workflow.Timer(ctx, r, "e", time.Hour))
			r.Sleep(ctx, "moved-on", 0)
			values, err := workflow.All(ctx, r, a, b)
			return fmt.Sprint(first, " ", strings.Join(values, ""), " ", classify(err)), nil
		},
	},
	"a call without an effect reports that of its intent's holder": {
		want: "[true true false true true]", effects: "once",
		code: func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
			holder := workflow.Tool[string, string]{Name: "once", Hold: workflow.HoldApproval}.Start(ctx, r, "holder", "a")
			timedOut := getBriefly(ctx, once.Start(ctx, r, "timed-out", "a"))
			waiting := once.Start(ctx, r, "cancelled", "a")
			waiting.Cancel(ctx)
			_, cancelled := waiting.Get(ctx)
			unsent := getBriefly(ctx, holder)
			once.Call(ctx, r, "first", "once")
			_, repeat := once.Call(ctx, r, "repeat", "once")
			_, child := helper.Call(ctx, r, "child", "once")
			var reported []bool
			for _, err := range []error{timedOut, cancelled, unsent, repeat, child} {
				reported = append(reported, errors.Is(err, workflow.ErrMayTakeEffect))
			}
			return fmt.Sprint(reported), nil
		},
	},
	"a losing signal stays buffered": {
		signals: []string{`1`, `2`}, want: "a 2",
		code: func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
			first, _ := workflow.Select(ctx, r, "race", number.Next(ctx, r, "a"), number.Next(ctx, r, "b"))
			n, err := number.Receive(ctx, r, "c")
			return fmt.Sprint(first.Winner, " ", n), err
		},
	},
	"a losing child runs until it is cancelled": {
		want: "timer child cancelled",
		code: func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
			child := helper.Start(ctx, r, "child", "nest")
			first, _ := workflow.Select(ctx, r, "race", child, workflow.Timer(ctx, r, "timer", 100*time.Millisecond))
			child.Cancel(ctx)
			_, err := child.Get(ctx)
			return fmt.Sprint(first.Winner, " ", classify(err)), nil
		},
	},
	"a timeout cancels a child": {
		want: "timeout, sent",
		code: func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
			return classify(getBriefly(ctx, helper.Start(ctx, r, "child", "wait"))), nil
		},
	},
	"children succeed, continue as new and fail": {
		want: "[a continued ] child failed", effects: "a before continued",
		code: func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
			values, err := workflow.All(ctx, r, helper.Start(ctx, r, "a", "a"), helper.Start(ctx, r, "b", "continue"), helper.Start(ctx, r, "c", "flaky"))
			return fmt.Sprint(values, " ", classify(err)), nil
		},
	},
	"continue-as-new keeps signals and children": {
		signals: []string{`1`, `2`, `3`}, want: "failed", effects: "123",
		code: func(ctx context.Context, r *workflow.Run, sum int) (string, error) {
			if sum > 100 {
				echo.Call(ctx, r, "report", strconv.Itoa(sum))
				return "", workflow.Fail(errFlaky)
			}
			helper.Start(ctx, r, "child", "wait")
			n, _ := number.Receive(ctx, r, "next")
			return "", workflow.ContinueAsNew(10*sum + n)
		},
	},
	"parallel steps time out and are retried": {
		want: "[2 0 6] timeout",
		code: func(ctx context.Context, r *workflow.Run, _ int) (string, error) {
			policy := workflow.Policy{Attempts: 2, Backoff: time.Millisecond, Timeout: 10 * time.Millisecond}
			values, err := workflow.Map(ctx, r, "double", policy, []int{1, 2, 3}, func(ctx context.Context, n int) (int, error) {
				if n == 2 {
					<-ctx.Done()
					return 0, ctx.Err()
				}
				return 2 * n, nil
			})
			return fmt.Sprint(values, " ", classify(err)), nil
		},
	},
}

func TestScenariosInMemory(t *testing.T) {
	t.Parallel()
	for name, s := range scenarios {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			env, effects := workflowtest.New(t, helper), []string{}
			for _, tool := range []string{"echo", "once", "slow"} {
				workflowtest.Stub(env, tool, func(s string) (string, error) { effects = append(effects, s); return s, nil })
			}
			workflowtest.Stub(env, "flaky", func(string) (string, error) { return "", errFlaky })
			env.Delay("slow", time.Minute)
			env.OnceWithin("once", "", time.Hour)
			for _, data := range s.signals {
				workflowtest.Send(env, 0, "number", json.RawMessage(data))
			}
			got, err := workflowtest.Run(env, s.code.workflow(), 0)
			if err != nil {
				got = "failed"
			}
			checkEnd(t, got, s.want, effects, s.effects)
		})
	}
}

func TestScenariosOnPostgreSQL(t *testing.T) {
	t.Parallel()
	for name, s := range scenarios {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newPlatform(t)
			for _, data := range s.signals {
				p.signal(data)
			}
			p.deploy(s.code)
			p.ends(s.want, s.effects)

			path := filepath.Join(t.TempDir(), "runs.jsonl")
			export := p.Text(`SELECT string_agg(leasehold.export_run(run_id), E'\n') FROM leasehold.agent_runs WHERE workflow <> 'compensation'`)
			p.must(os.WriteFile(path, []byte(export), 0o600))
			workflowtest.Replay(t, path, s.code.workflow(), helper)
		})
	}
}
