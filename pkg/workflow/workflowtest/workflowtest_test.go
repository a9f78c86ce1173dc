package workflowtest_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

var pay = workflow.Tool[int, int]{Name: "pay"}

const proceed = workflow.Signal[int]("proceed")

type code func(context.Context, *workflow.Run, int) (int, error)

func (c code) run(t testing.TB, setup func(*workflowtest.Env)) (*workflowtest.Env, int, error) {
	t.Helper()
	env := workflowtest.New(t)
	workflowtest.Stub(env, "pay", func(n int) (int, error) { return n, nil })
	if setup != nil {
		setup(env)
	}
	out, err := workflowtest.Run(env, workflow.Define("w", c), 0)
	return env, out, err
}

// recorder is a test whose failures are only recorded.
type recorder struct {
	testing.TB
	text string
}

func (r *recorder) Errorf(format string, args ...any) { r.text += fmt.Sprintf(format, args...) }
func (r *recorder) Fatalf(format string, args ...any) { r.Errorf(format, args...); runtime.Goexit() }

// fails checks that test fails with the wanted text, or passes if that is empty.
func fails(t *testing.T, want string, test func(testing.TB)) {
	t.Helper()
	r := &recorder{TB: t}
	var running sync.WaitGroup
	running.Go(func() { test(r) })
	running.Wait()
	if !strings.Contains(r.text, want) || want == "" && r.text != "" {
		t.Errorf("the test reported %q, want %q", r.text, want)
	}
}

func one(context.Context) (int, error) { return 1, nil }

func TestMistakesFailTheUsersTest(t *testing.T) {
	t.Parallel()
	n := 0
	next := func() int { n++; return n }
	for want, c := range map[string]code{
		"the request changed": func(ctx context.Context, r *workflow.Run, _ int) (int, error) { return pay.Call(ctx, r, "a", next()) },
		"a recorded step was skipped": func(ctx context.Context, r *workflow.Run, _ int) (int, error) {
			return workflow.Do(ctx, r, protocol.StepID(strconv.Itoa(next())), one)
		},
		"the result was": func(context.Context, *workflow.Run, int) (int, error) { return next(), nil },
		"used twice": func(ctx context.Context, r *workflow.Run, _ int) (int, error) {
			return 0, errors.Join(r.Sleep(ctx, "a", 0), r.Sleep(ctx, "a", 0))
		},
		`waits for events ["proceed"]`: func(ctx context.Context, r *workflow.Run, _ int) (int, error) { return proceed.Receive(ctx, r, "a") },
		`"ship" has no stub`: func(ctx context.Context, r *workflow.Run, _ int) (int, error) {
			return workflow.Tool[int, int]{Name: "ship"}.Call(ctx, r, "a", 1)
		},
		"does not fit its type": func(ctx context.Context, r *workflow.Run, _ int) (int, error) {
			_, err := workflow.Tool[int, string]{Name: "pay"}.Call(ctx, r, "a", 1)
			return 0, err
		},
		`"other" is unknown`: func(ctx context.Context, r *workflow.Run, _ int) (int, error) {
			return workflow.Child[int, int]("other").Call(ctx, r, "a", 1)
		},
	} {
		fails(t, want, func(tb testing.TB) { tb.Helper(); c.run(tb, nil) })
	}
}

func TestClockSkipsToTheNextEvent(t *testing.T) {
	t.Parallel()
	wait := code(func(ctx context.Context, r *workflow.Run, _ int) (int, error) {
		r.Sleep(ctx, "sleep", 24*time.Hour)
		ctx, cancel := context.WithTimeout(ctx, 48*time.Hour)
		defer cancel()
		n, err := proceed.Receive(ctx, r, "wait")
		if err != nil {
			return 0, err
		}
		return workflow.Tool[int, int]{Name: "pay", Hold: workflow.HoldApproval}.Call(ctx, r, "pay", n)
	})
	for _, c := range []struct {
		signal, cancel, elapsed time.Duration // hours
		want                    error
		calls                   int
	}{{30, 99, 30, nil, 1}, {80, 99, 72, context.DeadlineExceeded, 0}, {30, 5, 5, workflowtest.ErrCancelled, 0}} {
		env, _, err := wait.run(t, func(env *workflowtest.Env) {
			workflowtest.Send(env, c.signal*time.Hour, proceed, 7)
			env.Cancel(c.cancel * time.Hour)
			env.Approve("pay")
		})
		if !errors.Is(err, c.want) || env.Elapsed().Round(time.Hour) != c.elapsed*time.Hour || len(env.Calls()) != c.calls {
			t.Errorf("%+v: %v after %s with calls %s", c, err, env.Elapsed(), env.Calls())
		}
	}
}

func TestStepFollowsItsPolicy(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		fail            func() error
		attempts, hours int
	}{
		"error":     {func() error { return io.EOF }, 4, 1 + 2 + 3},
		"panic":     {func() error { panic("boom") }, 4, 1 + 2 + 3},
		"permanent": {func() error { return workflow.Fail(io.EOF) }, 1, 0},
	} {
		attempts := 0
		env, _, err := code(func(ctx context.Context, r *workflow.Run, _ int) (int, error) {
			policy := workflow.Policy{Attempts: 4, Backoff: time.Hour, MaxBackoff: 3 * time.Hour}
			return workflow.Step(ctx, r, "a", policy, func(context.Context) (int, error) { attempts++; return 0, c.fail() })
		}).run(t, nil)
		if err == nil || attempts != c.attempts || int(env.Elapsed().Round(time.Hour).Hours()) != c.hours {
			t.Errorf("%s: %d attempts in %s: %v", name, attempts, env.Elapsed(), err)
		}
	}
}

func TestMapRunsItemsInParallelUpToItsLimit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		_, last, err := code(func(ctx context.Context, r *workflow.Run, _ int) (int, error) {
			out, err := workflow.Map(ctx, r, "a", workflow.Policy{Concurrency: 2}, []int{1, 2, 3, 4, 5}, func(_ context.Context, n int) (int, error) {
				<-time.After(time.Second)
				return n, nil
			})
			return slices.Index(out, 5), err
		}).run(t, nil)
		if took := time.Since(began); err != nil || last != 4 || took != 3*time.Second {
			t.Errorf("last result at %d after %s: %v", last, took, err)
		}
	})
}

func TestInputOfAnotherTypeNamesTheField(t *testing.T) {
	t.Parallel()
	wf := workflow.Define("w", func(context.Context, *workflow.Run, struct{ Count int }) (int, error) { return 0, nil })
	_, err := workflowtest.New(t).RunJSON(wf, []byte(`{"Count": "1"}`))
	if !errors.Is(err, protocol.ErrInvalid) || !strings.HasPrefix(err.Error(), "input: Count: a JSON string") {
		t.Error(err)
	}
}

func TestReplayChecksAnExport(t *testing.T) {
	t.Parallel()
	_, digest, _ := protocol.DigestRequest([]byte(`5`))
	export := `{"format": 1, "run_id": "01a22fc4-1dcf-706b-967d-6e75ee0e4e1d", "tenant_id": "default", "workflow": "w",
		"journal": [{"step_id": "quote", "payload": {"do": 5}}, {"step_id": "pay", "payload": {"calls": []}}],
		"operations": [{"operation_id": "op", "step_id": "pay", "effect_version": 1, "tool_name": "pay", "status": "succeeded",
		  "result": 5, "request_digest": "` + digest + `"}]}`
	encrypted := strings.NewReplacer(digest, "keyed", `[]`, `[{"operation_id": "op", "sealed": {}}]`).Replace(export)
	for _, c := range []struct {
		file string
		step protocol.StepID
		fee  int
		want string
	}{
		{"\ufeff" + export + "\r\n" + export, "quote", 0, ""},
		{encrypted, "quote", 0, ""},
		{export, "quote", 1, "the request changed"},
		{export, "renamed", 0, `a recorded step was skipped (recorded: Do "quote"`},
		{export + export[:40], "quote", 0, "run 2: unexpected EOF"},
		{`{"format": 1, "workflow": "x"}`, "quote", 0, `"x" was not passed`},
		{`{}`, "quote", 0, "format is 0"},
		{"\n", "quote", 0, "has no runs"},
	} {
		path := filepath.Join(t.TempDir(), "runs.jsonl")
		if err := os.WriteFile(path, []byte(c.file), 0o600); err != nil {
			t.Fatal(err)
		}
		wf := workflow.Define("w", func(ctx context.Context, r *workflow.Run, _ int) (int, error) {
			price, _ := workflow.Do(ctx, r, c.step, func(context.Context) (int, error) { t.Error("a step was executed"); return 0, nil })
			return pay.Call(ctx, r, "pay", price+c.fee)
		})
		fails(t, c.want, func(tb testing.TB) { tb.Helper(); workflowtest.Replay(tb, path, wf) })
	}
}

func TestFuncToolsLeavesAPlainErrorUnknown(t *testing.T) {
	t.Parallel()
	call := code(func(ctx context.Context, r *workflow.Run, _ int) (int, error) { return pay.Call(ctx, r, "a", 1) })
	stub := func(fail func() error, reconcile bool) func(*workflowtest.Env) {
		return func(env *workflowtest.Env) {
			env.FuncTools = true
			workflowtest.Stub(env, "pay", func(int) (int, error) { return 0, fail() })
			if reconcile {
				workflowtest.Reconcile(env, "pay", time.Hour, func(int) (int, error) { return 7, nil })
			}
		}
	}
	for _, fail := range []func() error{
		func() error { return io.EOF }, func() error { panic("boom") }, func() error { return errors.Join(functool.Reject("no"), io.EOF) },
	} {
		fails(t, "waits forever", func(tb testing.TB) { tb.Helper(); call.run(tb, stub(fail, false)) })
		if env, got, err := call.run(t, stub(fail, true)); got != 7 || env.Elapsed() != time.Hour || len(env.Calls()) != 1 {
			t.Errorf("%d, %v after %s with calls %s", got, err, env.Elapsed(), env.Calls())
		}
	}
	_, _, err := call.run(t, stub(func() error { return fmt.Errorf("card: %w", functool.Reject("declined")) }, true))
	if rejected, ok := errors.AsType[*workflow.CallError](err); !ok || string(rejected.Result) != `{"error":"card: declined"}` {
		t.Errorf("a rejection gave %v", err)
	}
}

func TestBacklogLetsATimeoutCancelACall(t *testing.T) {
	t.Parallel()
	env, _, err := code(func(ctx context.Context, r *workflow.Run, _ int) (int, error) {
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		return pay.Call(ctx, r, "a", 1)
	}).run(t, func(env *workflowtest.Env) { env.Backlog("pay", time.Hour) })
	if !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, workflow.ErrMayTakeEffect) || len(env.Calls()) != 0 {
		t.Errorf("%v with calls %s", err, env.Calls())
	}
}

func TestRetryOfACompensatedRunIsRefused(t *testing.T) {
	t.Parallel()
	env, _, _ := code(func(ctx context.Context, r *workflow.Run, _ int) (int, error) {
		workflow.Tool[int, int]{Name: "pay", Compensate: &workflow.Compensation{Tool: "pay", Request: -1}}.Call(ctx, r, "a", 1)
		return 0, workflow.Fail(io.EOF)
	}).run(t, nil)
	if _, err := workflowtest.Retry[int](env); !errors.Is(err, protocol.ErrNotAllowed) || len(env.Calls()) != 2 {
		t.Errorf("%v with calls %s", err, env.Calls())
	}
}

func TestOnlyEdition2IsAccepted(t *testing.T) {
	t.Parallel()
	for edition, want := range map[int]string{1: "CHANGELOG.md", 2: ""} {
		fails(t, want, func(tb testing.TB) {
			env := workflowtest.New(tb)
			env.Edition = edition
			_, _ = workflowtest.Run(env, workflow.Define("wf", func(context.Context, *workflow.Run, int) (int, error) { return 1, nil }), 0)
		})
	}
}
