// Package runtest executes sample workflows on a real worker, so that tests of the operator
// interfaces read the journal format that workers write.
package runtest

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/worker"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/compensation"
)

// Start runs a worker for the workflows, and creates a task with the name of the first. The
// worker knows the tools "pay" and "orders", and does not retry a failed attempt during the test.
func Start(t testing.TB, s *ledgertest.Scene, workflows ...workflow.Workflow) protocol.RunID {
	t.Helper()
	return start(t, s, nil, workflows...)
}

func start(t testing.TB, s *ledgertest.Scene, input []byte, workflows ...workflow.Workflow) protocol.RunID {
	t.Helper()
	id, w := prepare(t, s, input, time.Millisecond, workflows)
	ledgertest.Run(t, w)
	return id
}

// Finish is like Start, but completes calls until no run is live, compensations included. It then stops the worker.
func Finish(t testing.TB, s *ledgertest.Scene, workflows ...workflow.Workflow) protocol.RunID {
	t.Helper()
	id, w := prepare(t, s, nil, time.Second, append(workflows, compensation.New()))
	stop := ledgertest.Run(t, w)
	// Each step has its own time limit, so a long run does not fail on a busy machine.
	const progress = `SELECT sum(revision)::text FROM leasehold.agent_runs WHERE status IN ('pending','running')`
	for last := ""; last != "null"; {
		ledgertest.Until(t, "the next step", func() bool {
			s.Succeed("pay")
			s.Succeed("once")
			before := last
			last = s.Text(progress)
			return last != before
		})
	}
	if err := stop(); err != nil {
		t.Fatal(err)
	}
	return id
}

func prepare(t testing.TB, s *ledgertest.Scene, input []byte, parkAfter time.Duration, workflows []workflow.Workflow) (protocol.RunID, *worker.Worker) {
	t.Helper()
	cfg := worker.DefaultConfig()
	cfg.PollInterval, cfg.ParkAfter, cfg.RetryBase, cfg.RetryCap = 50*time.Millisecond, parkAfter, time.Hour, time.Hour
	cfg.CacheBytes = 0 // tests rewrite journals, which a cached execution would not read
	cfg.Tools = map[string]tools.Capabilities{"pay": {Class: tools.ClassNone, MaxRequestMS: 1}, "orders": {Class: tools.ClassNone, MaxRequestMS: 1}}
	cfg.Tools["once"] = tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: 1, OnceWithinMS: time.Hour.Milliseconds()}
	w, err := worker.New(cfg, s.Worker, workflows, slog.New(slog.DiscardHandler), worker.Metrics{})
	if err != nil {
		t.Fatal(err)
	}
	name := workflows[0].Name()
	created, err := s.Operator.CreateTasks(t.Context(), store.Actor{Name: "test"}, []store.NewTask{{TaskID: protocol.TaskID(name), Workflow: name, Input: input}})
	if err != nil || created[0].Err != nil {
		t.Fatal(err, created)
	}
	return created[0].RunID, w
}

// Await completes calls to "pay" until the run's status or activity contains text.
func Await(t testing.TB, s *ledgertest.Scene, id protocol.RunID, text string) {
	t.Helper()
	ledgertest.Until(t, text, func() bool {
		s.Succeed("pay")
		run, err := s.Operator.GetRun(t.Context(), id)
		return err == nil && strings.Contains(string(run.Status)+" "+run.Why, text)
	})
}

// Checkout returns a run of the task "checkout". It has a result, a handled error, a call, a
// sleep and a large result, and waits for a retry.
func Checkout(t testing.TB, s *ledgertest.Scene) protocol.RunID {
	t.Helper()
	id := Start(t, s, workflow.Define("checkout", func(ctx context.Context, run *workflow.Run, _ json.RawMessage) (any, error) {
		do := func(id protocol.StepID, result string, failure error) error {
			_, err := workflow.Do(ctx, run, id, func(context.Context) (string, error) { return result, failure })
			return err
		}
		// An error that stops the execution is returned again by the last step.
		_ = do("quote", "49 EUR", nil)
		_ = do("coupon", "", errors.New("coupon expired"))
		_, _ = workflow.Tool[any, json.RawMessage]{Name: "pay"}.Call(ctx, run, "charge", map[string]int{"amount": 49})
		_ = run.Sleep(ctx, "settle", 30*time.Millisecond)
		_ = do("invoice", strings.Repeat("line item ", 2000)+"grand total", nil)
		return nil, do("ship", "", errors.New("warehouse is closed"))
	}))
	Await(t, s, id, "retrying")
	return id
}

// Review returns a run of the task "review". It has called a child, and waits in a select for the
// signal "approval", which it asks for, the signal "withdraw" or a timer. It then continues
// as a new run, which fails on the signal "close".
func Review(t testing.TB, s *ledgertest.Scene) protocol.RunID {
	t.Helper()
	type approval struct {
		Approved bool `json:"approved"`
	}
	deposit := workflow.Define("deposit", func(ctx context.Context, run *workflow.Run, account string) (string, error) {
		_, err := workflow.Tool[any, json.RawMessage]{Name: "pay"}.Call(ctx, run, "charge", map[string]int{"amount": 5})
		return "paid from " + account, err
	})
	review := workflow.Define("review", func(ctx context.Context, run *workflow.Run, approved bool) (string, error) {
		if approved {
			reason, err := workflow.Signal[string]("close").Receive(ctx, run, "end")
			return "", workflow.Fail(errors.Join(err, errors.New(reason)))
		}
		if _, err := deposit.Call(ctx, run, "reserve", "DE-4711"); err != nil {
			return "", err
		}
		ask := workflow.Signal[approval]("approval").Ask(ctx, run, "ask", "Refund 49 EUR to DE-4711?")
		_, err := workflow.Select(ctx, run, "decide", ask,
			workflow.Signal[string]("withdraw").Next(ctx, run, "withdrawn"), workflow.Timer(ctx, run, "limit", time.Hour))
		if err != nil {
			return "", err
		}
		return "", workflow.ContinueAsNew(true)
	})
	id := start(t, s, []byte("false"), review, deposit)
	Await(t, s, id, "waiting for signal approval, signal withdraw")
	return id
}
