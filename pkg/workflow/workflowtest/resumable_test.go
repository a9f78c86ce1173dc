package workflowtest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

// counter is a resumable tool that counts to 4, in a workflow that first makes another call with an undo.
type counter struct {
	options functool.Options
	// step is called before each number. Its error ends the attempt.
	step func(attempt, n int) error
	// finishes makes the function ignore that it is unwanted.
	finishes bool
	// noUndo leaves the call without an undo of its own.
	noUndo bool
	// events has "attempt:progress" for each start, and the undos.
	events []string
}

func (c *counter) count(ctx context.Context, _ int) (int, error) {
	n, err := functool.Progress[int](ctx)
	attempt, wanted := functool.Request(ctx).Attempt, functool.WhileWanted(ctx)
	c.events = append(c.events, fmt.Sprint(attempt, ":", n))
	for err == nil && n < 4 {
		if c.step != nil {
			err = c.step(attempt, n)
		}
		select {
		case <-wanted.Done():
			if errors.Is(context.Cause(wanted), functool.ErrUnwanted) && !c.finishes {
				c.events = append(c.events, "stopped")
				return 0, functool.Reject("stopped")
			}
			err = ctx.Err()
		default:
		}
		if err == nil {
			n++
			err = functool.SaveProgress(ctx, n)
		}
	}
	return n, err
}

func (c *counter) run(env *workflowtest.Env) error {
	c.options.Resumable, c.options.Timeout = true, time.Minute
	undo := functool.Define("undo", functool.Options{}, func(_ context.Context, n int) (int, error) {
		c.events = append(c.events, fmt.Sprint("undo-", n))
		return n, nil
	})
	first := functool.Define("first", functool.Options{}, func(context.Context, int) (int, error) { return 0, nil }).WithUndo(undo)
	count := functool.Define("count", c.options, c.count)
	if !c.noUndo {
		count = count.WithUndo(undo)
	}
	env.UseTools(first.Factory(), count.Factory(), undo.Factory())
	_, err := workflowtest.Run(env, workflow.Define("w", func(ctx context.Context, run *workflow.Run, _ int) (int, error) {
		if _, err := first.Call(ctx, run, "first", 0); err != nil {
			return 0, err
		}
		return count.Call(ctx, run, "count", 0)
	}), 0)
	return err
}

func at(progress int) func(int) bool { return func(n int) bool { return n == progress } }

func failAt(attempt, n int, err error) func(int, int) error {
	return func(a, i int) error {
		if a == attempt && i == n {
			return err
		}
		return nil
	}
}

func TestResumableCallIsResumedAsByTheRoles(t *testing.T) {
	t.Parallel()
	type interruptions = map[int]workflowtest.Interruption // by progress
	const shutdown, crash, cancel = workflowtest.Shutdown, workflowtest.Crash, workflowtest.Cancellation
	errLost := errors.New("lost")
	for name, c := range map[string]struct {
		counter     counter
		interrupt   interruptions
		cancelAfter time.Duration
		want        string
	}{
		"shutdown":            {interrupt: interruptions{2: shutdown}, want: "1:0 2:2 succeeded 1m0s"},
		"shutdown at the end": {interrupt: interruptions{4: shutdown}, want: "1:0 succeeded 0s"},
		"crash":               {interrupt: interruptions{2: crash}, want: "1:0 2:1 succeeded 2m0s"},
		"crash at the end":    {interrupt: interruptions{4: crash}, want: "1:0 2:3 succeeded 2m0s"},
		"two interruptions":   {interrupt: interruptions{1: shutdown, 3: crash}, want: "1:0 2:1 3:2 succeeded 3m0s"},
		"error":               {counter: counter{step: failAt(1, 3, errLost)}, want: "1:0 2:3 succeeded 1m0s"},
		"refusal":             {counter: counter{step: failAt(1, 0, functool.NotExecuted("down", time.Hour))}, want: "1:0 2:0 succeeded 1h0m0s"},
		"panic": {counter: counter{step: func(attempt, n int) error {
			if attempt == 1 && n == 2 {
				panic("bug")
			}
			return nil
		}}, want: "1:0 2:2 succeeded 1m0s"},
		"later refusal": {
			counter: counter{step: failAt(2, 2, functool.NotExecuted("down", time.Hour))}, interrupt: interruptions{2: shutdown},
			cancelAfter: 30 * time.Minute, want: "1:0 2:2 3:2 stopped undo-0 cancelled 30m0s",
		},
		"later rejection": {
			counter: counter{step: failAt(2, 2, functool.Reject("no"))}, interrupt: interruptions{2: shutdown}, want: "1:0 2:2 undo-0 failed 1m0s",
		},
		"cancel": {interrupt: interruptions{2: cancel}, want: "1:0 stopped undo-0 cancelled 0s"},
		"ignored cancel": {
			counter: counter{finishes: true}, interrupt: interruptions{2: cancel}, want: "1:0 undo-4 undo-0 cancelled 0s",
		},
		"crash after a cancel": {
			counter: counter{finishes: true}, interrupt: interruptions{1: cancel, 3: crash}, want: "1:0 2:2 undo-4 undo-0 cancelled 0s",
		},
		"cancel between attempts": {interrupt: interruptions{2: crash}, cancelAfter: time.Minute, want: "1:0 2:1 stopped undo-0 cancelled 1m0s"},
		"cancel of a call without an undo": {
			counter: counter{noUndo: true}, interrupt: interruptions{2: crash}, cancelAfter: time.Minute, want: "1:0 2:1 stopped undo-0 cancelled 1m0s",
		},
		"cancelled read": {
			counter: counter{options: functool.Options{ReadOnly: true}}, interrupt: interruptions{2: crash}, cancelAfter: time.Second,
			want: "1:0 undo-0 cancelled 1s",
		},
		"exhausted read": {
			counter: counter{options: functool.Options{ReadOnly: true, Attempts: 2}, step: func(int, int) error { return errLost }},
			want:    "1:0 2:0 undo-0 failed 5s",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			env := workflowtest.New(t)
			for progress, how := range c.interrupt {
				workflowtest.Interrupt(env, "count", how, at(progress))
			}
			if c.cancelAfter > 0 {
				env.Cancel(c.cancelAfter)
			}
			end, err := "succeeded", c.counter.run(env)
			if errors.Is(err, workflowtest.ErrCancelled) {
				end = "cancelled"
			} else if err != nil {
				end = "failed"
			}
			if got := fmt.Sprint(strings.Join(c.counter.events, " "), " ", end, " ", env.Elapsed()); got != c.want {
				t.Errorf("got %q (%v), want %q", got, err, c.want)
			}
		})
	}
}

func TestResumableCallNeedsAnOperatorOnlyWithoutProgress(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		step              func(attempt, n int) error
		crashes, attempts int
		decided           bool
	}{
		"errors":  {step: func(int, int) error { return errors.New("down") }, attempts: 13, decided: true},
		"crashes": {crashes: 5, attempts: 5, decided: true},
		"slow progress": {attempts: 40, step: func(attempt, n int) error {
			if n >= attempt/10 {
				return errors.New("down")
			}
			return nil
		}},
	} {
		env, tool, decided := workflowtest.New(t), counter{step: c.step}, false
		for range c.crashes {
			workflowtest.Interrupt(env, "count", workflowtest.Crash, at(1))
		}
		workflowtest.Reconcile(env, "count", time.Hour, func(int) (int, error) { decided = true; return 4, nil })
		if err := tool.run(env); err != nil || len(tool.events) != c.attempts || decided != c.decided {
			t.Errorf("%s: error %v, operator %t, attempts %q", name, err, decided, tool.events)
		}
	}
}

func TestResumableUndoIsResumedAndStaysWanted(t *testing.T) {
	t.Parallel()
	var c counter
	undo := functool.Define("count", functool.Options{Resumable: true, Timeout: time.Minute}, c.count)
	first := functool.Define("first", functool.Options{}, func(context.Context, int) (int, error) { return 0, nil }).WithUndo(undo)
	env := workflowtest.New(t)
	env.UseTools(first.Factory(), undo.Factory())
	workflowtest.Interrupt(env, "count", workflowtest.Cancellation, at(1))
	workflowtest.Interrupt(env, "count", workflowtest.Crash, at(3))
	_, err := workflowtest.Run(env, workflow.Define("w", func(ctx context.Context, run *workflow.Run, _ int) (int, error) {
		_, err := first.Call(ctx, run, "first", 0)
		return 0, workflow.Fail(errors.Join(err, errors.New("declined")))
	}), 0)
	if err == nil || !slices.Equal(c.events, []string{"1:0", "2:2"}) || len(env.Calls()) != 2 {
		t.Fatal(err, c.events, env.Calls())
	}
}

// errorLog collects the errors that a test would fail with.
type errorLog struct {
	testing.TB

	errors []string
}

func (l *errorLog) Errorf(format string, _ ...any) { l.errors = append(l.errors, format) }

func TestInterruptionThatNeverHappensFailsTheTest(t *testing.T) {
	t.Parallel()
	log := &errorLog{TB: t}
	t.Cleanup(func() {
		if len(log.errors) != 1 || !strings.Contains(log.errors[0], "was not interrupted") {
			t.Errorf("the errors are %q", log.errors)
		}
	})
	env := workflowtest.New(log)
	workflowtest.Interrupt(env, "count", workflowtest.Crash, at(5))
	if err := new(counter).run(env); err != nil {
		t.Fatal(err)
	}
}
