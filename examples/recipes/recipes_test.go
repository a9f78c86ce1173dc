package main

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

func setup(t *testing.T) *workflowtest.Env {
	t.Helper()
	env := workflowtest.New(t, reindex, indexOne)
	env.UseTools(setState.Factory(), indexPage.Factory())
	return env
}

// states returns the states that the site has been given, in order.
func states(env *workflowtest.Env) string {
	var got []string
	for _, call := range env.Calls() {
		if _, state, ok := strings.Cut(string(call.Request), `"state":"`); ok {
			got = append(got, strings.TrimSuffix(state, `"}`))
		}
	}
	return strings.Join(got, " ")
}

func TestReindexIsStoppedOnlyByACancelOrAFailure(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		prepare func(*workflowtest.Env)
		want    string
	}{
		"success": {func(*workflowtest.Env) {}, "indexing ready"},
		"cancel":  {func(env *workflowtest.Env) { env.Delay("index_page", time.Hour); env.Cancel(time.Minute) }, "indexing stopped"},
		"failure": {func(env *workflowtest.Env) {
			workflowtest.Stub(env, "index_page", func(string) (string, error) { return "", functool.Reject("gone") })
		}, "indexing stopped"},
	} {
		env := setup(t)
		c.prepare(env)
		if _, err := workflowtest.Run(env, reindex, "a.example"); states(env) != c.want {
			t.Errorf("%s: states %q, want %q; %v", name, states(env), c.want, err)
		}
	}
}

func TestDebounceJoinsChangesAndOutlivesAFailure(t *testing.T) {
	t.Parallel()
	env, rounds := setup(t), 0
	workflowtest.Stub(env, "index_page", func(url string) (string, error) {
		if rounds++; rounds == 1 {
			return "", functool.Reject("gone")
		}
		return url, nil
	})
	for _, after := range []time.Duration{0, time.Second, 30 * time.Second, time.Hour, time.Hour + time.Second} {
		workflowtest.Send(env, after, changed, struct{}{})
	}
	env.Cancel(2 * time.Hour)
	_, err := workflowtest.Run(env, debounce, Watch{"a.example", time.Minute})
	if want := "indexing stopped indexing ready"; !errors.Is(err, workflowtest.ErrCancelled) || states(env) != want {
		t.Errorf("states %q, want %q; %v", states(env), want, err)
	}
}

func TestIndexAllReportsEachBatch(t *testing.T) {
	t.Parallel()
	env := setup(t)
	env.SkipReplay = true
	done, err := workflowtest.Run(env, indexAll, Crawl{Site: "a.example", Pages: 130})
	if reports := workflowtest.Published[int](env, "done"); done != 130 || len(env.Calls()) != 130 || !slices.Equal(reports, []int{100, 130}) {
		t.Errorf("%d pages, %d calls, reports %v; %v", done, len(env.Calls()), reports, err)
	}
}

func TestMiddlewarePassesTheTenant(t *testing.T) {
	t.Parallel()
	tenantOf := func(ctx context.Context, _ int) (string, error) {
		tenant, _ := ctx.Value(tenantKey{}).(string)
		return tenant, nil
	}
	tool := functool.Define("tenant", functool.Options{}, logged(slog.Default(), tenantOf))
	both := workflow.Define("both", func(ctx context.Context, run *workflow.Run, _ int) (string, error) {
		own, _ := tenantOf(ctx, 0)
		inTool, err := tool.Call(ctx, run, "ask", 0)
		return own + " " + inTool, err
	})
	env := setup(t)
	env.Tenant = "acme"
	env.UseTools(tool.Factory())
	if got, err := env.RunJSON(workflow.Wrap(both, observe(slog.Default())), []byte("0")); string(got) != `"acme acme"` {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestReindexCannotBeResumedAfterItsUndo(t *testing.T) {
	t.Parallel()
	env := setup(t)
	workflowtest.Stub(env, "index_page", func(string) (string, error) { return "", functool.Reject("gone") })
	if _, err := workflowtest.Run(env, reindex, "a.example"); err == nil {
		t.Fatal("the run has succeeded")
	}
	if _, err := workflowtest.Retry[string](env); !errors.Is(err, protocol.ErrNotAllowed) {
		t.Errorf("the retry has ended with %v", err)
	}
}
