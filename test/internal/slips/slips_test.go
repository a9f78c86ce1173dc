package slips_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
	"github.com/leasehold/leasehold/test/internal/slips"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

func TestSlipsOnAWorker(t *testing.T) {
	t.Parallel()
	var (
		s     shop
		fixed atomic.Bool
	)
	w, p := labtest.New(t, &programs), runner.Builtins()
	p.Tools = s.tools()
	for i, slip := range slips.Table() {
		parent, children := slip.Workflows(fixed.Load)
		p.Workflows = append(p.Workflows, parent)
		if i == 0 {
			p.Workflows = append(p.Workflows, children...)
		}
		// Ten attempts would take minutes.
		w.Submit(store.NewTask{TaskID: protocol.TaskID(slip.Name), Workflow: slip.Name, MaxAttempts: 2})
	}
	s.start(t, w, p, nil)
	for _, slip := range slips.Table() {
		slip.ExpectFirstOutcome(w)
		s.expectEffects(t, slip.Name, slip.FirstEffects())
	}
	if t.Failed() {
		return
	}
	fixed.Store(true)
	for _, slip := range slips.Table() {
		slip.ExpectSuccess(w)
		s.expectEffects(t, slip.Name, slip.After)
	}
}

// kitTest catches the failure and the log of a test under workflowtest.
type kitTest struct {
	testing.TB
	shop

	failure string
}

func (k *kitTest) Output() io.Writer { return &k.shop }

func (k *kitTest) Fatalf(format string, args ...any) {
	k.failure = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func runInKit(t *testing.T, slip slips.Slip, fixed bool) *kitTest {
	t.Helper()
	k := &kitTest{TB: t}
	parent, children := slip.Workflows(func() bool { return fixed })
	env := workflowtest.New(k, children...)
	env.UseTools(k.tools()...)
	var running sync.WaitGroup
	running.Go(func() { _, _ = workflowtest.Run(env, parent, struct{}{}) }) // a failed run shows as a refund
	running.Wait()
	return k
}

func TestSlipsUnderTheKit(t *testing.T) {
	t.Parallel()
	for _, slip := range slips.Table() {
		t.Run(slip.Name, func(t *testing.T) {
			t.Parallel()
			k, want := runInKit(t, slip, false), cmp.Or(slip.Kit, slip.Blocks)
			if !strings.Contains(k.failure, want) || want == "" && k.failure != "" {
				t.Errorf("the kit fails with %q, want %q; its log: %s", k.failure, want, k.logged())
			}
			if k = runInKit(t, slip, true); k.failure != "" {
				t.Fatalf("the corrected code fails with %q", k.failure)
			}
			k.expectEffects(t, "test", slip.After)
		})
	}
}

func TestKitHoldsAReadWithABugAndWarnsOfAMissingUndo(t *testing.T) {
	t.Parallel()
	k := &kitTest{TB: t}
	rate := functool.Define("rate", functool.Options{ReadOnly: true, Attempts: 2}, func(context.Context, int) (float64, error) { return math.NaN(), nil })
	p := k.afterCharge(func(ctx context.Context, run *workflow.Run, _ slips.Item) error {
		_, err := rate.Call(ctx, run, "rate", 1)
		return err
	})
	env := workflowtest.New(k)
	env.UseTools(k.tools()[0], rate.Factory())
	var running sync.WaitGroup
	running.Go(func() { _, _ = env.RunJSON(p.Workflows[len(p.Workflows)-1], []byte("true")) })
	running.Wait()
	if !strings.Contains(k.failure, "waits forever") || !strings.Contains(k.logged(), "lacks the tool of an undo") {
		t.Errorf("the kit fails with %q; its log: %s", k.failure, k.logged())
	}
}

func TestCleanUpOfAnUnregisteredCallIsNoBug(t *testing.T) {
	t.Parallel()
	var s shop
	ship := workflow.Tool[slips.Item, slips.Item]{Name: "ship", Compensate: &workflow.Compensation{Tool: "refund"}}
	p := s.afterCharge(func(ctx context.Context, run *workflow.Run, in slips.Item) error {
		overdue, cancel := workflow.WithTimeout(ctx, run, "limit", 0)
		defer cancel()
		_, err := ship.Call(overdue, run, "a", in)
		return errors.Join(err, run.Compensate(ctx, "a"))
	})
	env := workflowtest.New(t)
	env.UseTools(s.tools()...)
	if _, err := env.RunJSON(p.Workflows[len(p.Workflows)-1], []byte("true")); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("the run ended with %v", err)
	}
	s.expectEffects(t, "test", "refund")
}
