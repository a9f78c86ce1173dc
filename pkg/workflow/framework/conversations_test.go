package framework_test

import (
	"context"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/framework"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

// Two agents make equal calls. They take turns in being first, so each replay has another order than the execution before it.
func TestEqualCallsOfTwoConversationsKeepTheirOutcomes(t *testing.T) {
	t.Parallel()
	f := setup(t, payBills)
	receipts := 0
	var executions atomic.Int32
	workflowtest.Stub(f.Env, "pay", func(bill) (string, error) { receipts++; return strconv.Itoa(receipts), nil })
	var outcomes sync.Map
	long := strings.Repeat("x", 100)
	wf := workflow.Define("clerks", func(ctx context.Context, run *workflow.Run, _ string) (string, error) {
		execution := int(executions.Add(1))
		return framework.Run(ctx, run, "bills", func(ctx context.Context) (string, error) {
			var agents errgroup.Group
			arrived := [2]chan struct{}{make(chan struct{}), make(chan struct{})}
			for i, name := range []string{long + "1", long + "2"} {
				l := newLoop(name, pay)
				call := l.pay
				l.pay = func(ctx context.Context, b bill) (string, error) {
					close(arrived[i])
					select {
					case <-arrived[1-i]:
					case <-ctx.Done():
					}
					for range 1000 * ((execution + i) % 2) {
						runtime.Gosched()
					}
					text, err := call(ctx, b)
					if ctx.Err() == nil {
						if first, _ := outcomes.LoadOrStore(i, text); first != text {
							t.Errorf("agent %d has got %s, and in a replay %s", i, first, text)
						}
					}
					return text, err
				}
				agents.Go(func() error { _, err := l.ask(ctx, "a"); return err })
			}
			return "", agents.Wait()
		})
	})
	if _, err := workflowtest.Run(f.Env, wf, ""); err != nil || f.effects("pay") != "aa" {
		t.Errorf("error %v, paid %q", err, f.effects("pay"))
	}
}

func TestNameOfAFinishedConversationCanBeUsedAgain(t *testing.T) {
	t.Parallel()
	f := setup(t, payBills)
	wf := workflow.Define("manager", func(ctx context.Context, run *workflow.Run, _ string) (string, error) {
		return framework.Run(ctx, run, "bills", func(ctx context.Context) (string, error) {
			first, err := newLoop("clerk", pay).ask(ctx, "a")
			if err != nil {
				return "", err
			}
			second, err := newLoop("clerk", pay).ask(ctx, "ab")
			return first + second, err
		})
	})
	if answer, err := workflowtest.Run(f.Env, wf, ""); err != nil || answer != "ab" || sorted(f.effects("pay")) != "aab" {
		t.Errorf("answer %q, error %v, paid %q", answer, err, f.effects("pay"))
	}
}
