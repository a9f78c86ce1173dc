package framework_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/replay"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/framework"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

func TestMisuseBlocksTheRunEvenIfTheAgentDropsTheError(t *testing.T) {
	t.Parallel()
	for cause, misuse := range map[string]func(outer, ctx context.Context, run *workflow.Run){
		"the run is used inside": func(_, ctx context.Context, run *workflow.Run) { _, _ = pay.Call(ctx, run, "pay", bill{}) },
		"has no recorded reply":  func(_, ctx context.Context, _ *workflow.Run) { _, _ = newLoop("", pay).pay(ctx, bill{}) },
		"the workflow's context": func(outer, _ context.Context, _ *workflow.Run) { _, _ = newLoop("", pay).pay(outer, bill{}) },
		"two agents use it": func(_, ctx context.Context, _ *workflow.Run) {
			_, _ = newLoop("", pay).ask(ctx, "a")
			_, _ = newLoop("", pay).ask(ctx, "b")
		},
		"does not come from framework.Run": func(_, ctx context.Context, _ *workflow.Run) {
			l := newLoop("", pay)
			inner := l.pay
			l.pay = func(ctx context.Context, b bill) (string, error) { return inner(context.Background(), b) } //nolint:contextcheck // the misuse
			_, _ = l.ask(ctx, "a")
		},
	} {
		t.Run(cause, func(t *testing.T) {
			t.Parallel()
			message := blockedBy(t, workflow.Define("clerk", func(outer context.Context, run *workflow.Run, _ string) (string, error) {
				_, _ = framework.Run(outer, run, "bills", func(ctx context.Context) (string, error) {
					misuse(outer, ctx, run)
					return "", nil
				})
				return "done", nil
			}))
			if !strings.Contains(message, cause) {
				t.Errorf("the kit reports %q", message)
			}
		})
	}
}

func TestRequestThatBypassesTheLedgerIsRefused(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ path, body, cause string }{
		{"/v1/embeddings", `{}`, "Call other APIs with their own client"},
		{"/v1/responses", `not JSON`, "not uncompressed JSON"},
		{"/v1/responses", `{"background":true}`, "keep state at the provider"},
		{"/v1/responses", `{"conversation":"c1"}`, "keep state at the provider"},
		{"/v1/messages", `{"thread":{}}`, "`thread`"},
		{"/v1/chat/completions", `{"n":2}`, "Set n to 1"},
		{"/v1/messages", `{"mcp_servers":[{}]}`, "MCP server"},
		{"/v1/responses", `{"tools":[{"type":"mcp"}]}`, "MCP server"},
		{"/v1/responses", `{"tools":[{"type":"namespace","tools":[{"name":"wire"}]},{"type":"shell"}]}`, `Local: []string{"lookup", "shell", "wire"}`},
		{"/v1/chat/completions", `{"functions":[{"name":"lookup"},{"name":"wire"}]}`, ": wire would run again"},
	} {
		client := (&framework.Conversation{Model: "main", Local: []string{"lookup"}}).Client()
		wf := workflow.Define("clerk", func(ctx context.Context, run *workflow.Run, _ string) (string, error) {
			return framework.Run(ctx, run, "bills", func(ctx context.Context) (string, error) {
				req, _ := http.NewRequestWithContext(ctx, http.MethodPost, "http://127.0.0.1"+c.path, strings.NewReader(c.body))
				if resp, err := client.Do(req); err == nil {
					resp.Body.Close()
				}
				return "", nil
			})
		})
		if _, err := replay.Verify(t.Context(), wf, workflow.State{Input: []byte(`""`)}); err == nil || !strings.Contains(err.Error(), c.cause) {
			t.Errorf("%s: the error is %v, want %q", c.body, err, c.cause)
		}
	}
}

// leavesCall is an agent that returns err once the model has asked for a call. If early is set, the call has not begun by then.
type leavesCall struct {
	err   error
	early bool
	left  sync.WaitGroup
}

func (a *leavesCall) run(ctx context.Context, run *workflow.Run) error {
	l, asked, returned := newLoop("", pay), make(chan struct{}), make(chan struct{})
	inner := l.pay
	l.pay = func(ctx context.Context, b bill) (string, error) {
		close(asked)
		if a.early {
			<-returned
		}
		return inner(ctx, b)
	}
	_, err := framework.Run(ctx, run, "bills", func(ctx context.Context) (string, error) {
		a.left.Go(func() { _, _ = l.ask(ctx, "a") })
		select {
		case <-asked:
		case <-ctx.Done():
		}
		return "", a.err
	})
	close(returned)
	a.left.Wait()
	return err
}

func TestCallThatTheAgentDoesNotWaitForBlocksTheRun(t *testing.T) {
	t.Parallel()
	for _, early := range []bool{false, true} {
		message := blockedBy(t, workflow.Define("clerk", func(ctx context.Context, run *workflow.Run, _ string) (string, error) {
			return "paid", (&leavesCall{early: early}).run(ctx, run)
		}))
		if !strings.Contains(message, "the call of pay: the function of framework.Run has returned without waiting") {
			t.Errorf("with early=%t, the kit reports %q", early, message)
		}
	}
}

func TestCallThatLostTheRaceWithAnErrorIsNotMadeInAReplay(t *testing.T) {
	t.Parallel()
	f, stopped := setup(t, payBills), errors.New("stopped")
	f.SkipReplay = true
	first := true
	wf := workflow.Define("clerk", func(ctx context.Context, run *workflow.Run, _ string) (string, error) {
		var err error
		if first {
			first, err = false, (&leavesCall{err: stopped, early: true}).run(ctx, run)
		} else { // the call now comes long before the error
			_, err = framework.Run(ctx, run, "bills", func(ctx context.Context) (string, error) {
				limited, cancel := context.WithCancel(ctx)
				defer time.AfterFunc(200*time.Millisecond, cancel).Stop()
				defer cancel()
				_, _ = newLoop("", pay).ask(limited, "a")
				return "", stopped
			})
		}
		if !errors.Is(err, stopped) {
			return "", err
		}
		return pay.Call(ctx, run, "fee", bill{"f"})
	})
	if _, err := workflowtest.Run(f.Env, wf, ""); err != nil || f.effects("pay") != "f" {
		t.Errorf("error %v, paid %q", err, f.effects("pay"))
	}
}

// cancelledAtCheck is a context that is cancelled at the last moment: when its error is first read.
type cancelledAtCheck struct {
	context.Context

	cancel context.CancelFunc
}

func (c cancelledAtCheck) Err() error {
	c.cancel()
	return c.Context.Err()
}

func TestCancelledCallIsNotMade(t *testing.T) {
	t.Parallel()
	f, l := setup(t, payBills), newLoop("", pay)
	inner := l.pay
	l.pay = func(ctx context.Context, b bill) (string, error) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		return inner(cancelledAtCheck{ctx, cancel}, b)
	}
	if _, err := workflowtest.Run(f.Env, clerk(l), "a"); err == nil || f.effects("pay") != "" || len(f.model.Requests()) != 1 {
		t.Errorf("error %v, paid %q, %d model requests", err, f.effects("pay"), len(f.model.Requests()))
	}
}
