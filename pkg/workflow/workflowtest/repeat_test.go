package workflowtest_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

func TestOnceWithinStopsRepeatsUntilTheIntentIsFree(t *testing.T) {
	t.Parallel()
	type request struct{ Invoice string }
	wf := workflow.Define("pay", func(ctx context.Context, run *workflow.Run, _ int) (seen []string, _ error) {
		pay := func(id, follows workflow.StepID, invoice string) {
			tool := workflow.Tool[request, int]{
				Name: "pay", Follows: run.CallInfo(follows).OperationID, Compensate: &workflow.Compensation{Tool: "refund", Request: 0},
			}
			n, err := tool.Call(ctx, run, id, request{invoice})
			_, rejected := errors.AsType[*workflow.CallError](err)
			if repeat, ok := errors.AsType[*workflow.RepeatError](err); ok && !rejected {
				seen = append(seen, fmt.Sprintf("%s=%s", strings.Split(string(repeat.Earlier), "/")[2], repeat.Result))
			} else {
				seen = append(seen, fmt.Sprint(n, err != nil && strings.Contains(err.Error(), "/Invoice")))
			}
		}
		pay("first", "", "a")
		pay("repeat", "", "a")
		pay("second", "first", "a")
		pay("retry", "first", "a")
		err := run.Compensate(ctx, "second")
		pay("after-undo", "", "a")
		err = errors.Join(err, run.Sleep(ctx, "window", time.Hour))
		pay("later", "", "a")
		pay("empty", "", "")
		return seen, err
	})
	env, payments := workflowtest.New(t), 0
	workflowtest.Stub(env, "pay", func(request) (int, error) { payments++; return payments, nil })
	workflowtest.Stub(env, "refund", func(int) (int, error) { return 0, nil })
	env.OnceWithin("pay", "/Invoice", time.Hour)
	seen, err := workflowtest.Run(env, wf, 0)
	if got, want := strings.Join(seen, ", "), "1 false, first=1, 2 false, second=2, first=1, 3 false, 0 true"; got != want || err != nil {
		t.Errorf("got %s, %v\nwant %s", got, err, want)
	}
}

func TestSetsStateFreesAnIntentAfterAChangeOfItsResource(t *testing.T) {
	t.Parallel()
	type request struct{ ID, State string }
	wf := workflow.Define("switch", func(ctx context.Context, run *workflow.Run, _ int) (sent []bool, _ error) {
		for i, r := range []request{{"a", "on"}, {"a", "off"}, {"a", "on"}, {"b", "off"}, {"a", "on"}} {
			_, err := workflow.Tool[request, int]{Name: "set"}.Call(ctx, run, workflow.StepID(fmt.Sprint("set-", i)), r)
			sent = append(sent, err == nil)
		}
		return sent, nil
	})
	for key, want := range map[string]string{"/ID": "[true true true true false]", "": "[true true false true false]"} {
		env := workflowtest.New(t)
		workflowtest.Stub(env, "set", func(request) (int, error) { return 0, nil })
		env.OnceWithin("set", "", time.Hour)
		env.SetsState("set", key)
		if sent, err := workflowtest.Run(env, wf, 0); err != nil || fmt.Sprint(sent) != want {
			t.Errorf("resource key %q: sent %v, %v; want %s", key, sent, err, want)
		}
	}
}

func TestTimerLastsItsVirtualDurationHoweverSlowTheCodeIs(t *testing.T) {
	t.Parallel()
	pay := workflow.Tool[int, int]{Name: "pay"}
	wf := workflow.Define("pay", func(ctx context.Context, run *workflow.Run, _ int) (int, error) {
		_, first := pay.Call(ctx, run, "first", 1)
		timer := workflow.Timer(ctx, run, "window", time.Hour)
		<-time.After(20 * time.Millisecond) // a stalled machine
		_, waited := timer.Get(ctx)
		if err := errors.Join(first, waited); err != nil {
			return 0, err
		}
		return pay.Call(ctx, run, "later", 1)
	})
	env := workflowtest.New(t)
	workflowtest.Stub(env, "pay", func(n int) (int, error) { return n, nil })
	env.OnceWithin("pay", "", time.Hour)
	if _, err := workflowtest.Run(env, wf, 0); err != nil || len(env.Calls()) != 2 {
		t.Errorf("%d calls: %v", len(env.Calls()), err)
	}
}
