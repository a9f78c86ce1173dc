package worker_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

var bystander = workflow.Define("bystander", func(context.Context, *workflow.Run, struct{}) (int, error) { return 1, nil })

// passBystander waits for a new run of another workflow.
func (b *bundle) passBystander(t *testing.T) {
	t.Helper()
	b.awaitStatus(t, b.create(t, store.NewTask{Workflow: "bystander"}), protocol.RunSucceeded)
}

func (b *bundle) createMany(t *testing.T, n int, name, input string) (runs []protocol.RunID) {
	t.Helper()
	for range n {
		runs = append(runs, b.create(t, store.NewTask{Workflow: name, Input: json.RawMessage(input), MaxAttempts: 1}))
	}
	return runs
}

// lobby holds its callers until it opens. It is also a model.
type lobby struct {
	entered atomic.Int64
	open    chan struct{}
}

func (l *lobby) Complete(ctx context.Context, _ agent.Request) (agent.Response, error) {
	l.entered.Add(1)
	select {
	case <-l.open:
	case <-ctx.Done():
	}
	return agent.Response{Message: agent.Message{Role: agent.RoleAssistant, Content: "Done"}, FinishReason: "stop"}, ctx.Err()
}

// expectAdmitted checks that n runs enter the lobby, that a bystander passes them, and that all finish once it opens.
func (b *bundle) expectAdmitted(t *testing.T, l *lobby, n int64, runs []protocol.RunID) {
	t.Helper()
	b.await(t, runs[0], "runs to start", func(row) bool { return l.entered.Load() >= n })
	b.passBystander(t)
	b.passBystander(t)
	if got := l.entered.Load(); got != n {
		t.Errorf("%d runs execute at once, want %d", got, n)
	}
	close(l.open)
	for _, run := range runs {
		b.awaitStatus(t, run, protocol.RunSucceeded)
	}
}

func TestModelCallsLendTheirSlotsOnlyToOtherWorkflows(t *testing.T) {
	t.Parallel()
	b, cfg, model := setup(t), fast(), &lobby{open: make(chan struct{})}
	cfg.Slots = 3
	runs := b.createMany(t, 10, agent.Name, `{"model":"main","prompt":"Hi"}`)
	b.start(t, cfg, b.open(t, "worker", 4), bystander, agent.New(agent.Config{Models: map[string]agent.Model{"main": model}}))
	b.expectAdmitted(t, model, 3, runs)
}

func TestHeldCallsGiveUpTheirSlots(t *testing.T) {
	t.Parallel()
	for name, approval := range map[string]bool{"approval": true, "pause": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b, cfg := setup(t), fast()
			cfg.Slots, cfg.ParkAfter = 2, time.Hour
			cfg.Tools["echo"] = tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: 1000, Approval: approval}
			if _, err := b.admin.Exec(t.Context(), `SELECT leasehold.pause_tool('echo', 600000, 'down') WHERE NOT $1`, approval); err != nil {
				t.Fatal(err)
			}
			b.createMany(t, 6, "held", `1`)
			b.start(t, cfg, b.open(t, "worker", 4), bystander, workflow.Define("held", func(ctx context.Context, run *workflow.Run, n int) (int, error) {
				return workflow.Tool[int, int]{Name: "echo"}.Call(ctx, run, "call", n)
			}))
			b.passBystander(t)
		})
	}
}

// No call is sent, and only the first ones are old. Each later run must park without a wait of its own.
func TestCallsOfACongestedToolGiveUpTheirSlots(t *testing.T) {
	t.Parallel()
	b := setup(t)
	cfg := fast()
	cfg.Slots = 2
	cfg.ParkAfter = time.Hour
	runs := b.createMany(t, 12, "queued", `1`)
	b.start(t, cfg, b.open(t, "worker", 4), bystander, workflow.Define("queued", func(ctx context.Context, run *workflow.Run, n int) (int, error) {
		return workflow.Tool[int, int]{Name: "echo"}.Call(ctx, run, "call", n)
	}))
	for _, run := range runs[:cfg.Slots] {
		b.await(t, run, "its call", func(r row) bool { return r.Revision > 1 })
	}
	if _, err := b.admin.Exec(t.Context(), `SET LOCAL session_replication_role = replica;
		UPDATE leasehold.tool_operations SET updated_at = updated_at - interval '10 minutes'`); err != nil {
		t.Fatal(err)
	}
	b.passBystander(t)
	b.serve(t, echo)
	for _, run := range runs {
		b.awaitStatus(t, run, protocol.RunSucceeded)
	}
}

// large takes a few kilobytes in the database, which compresses it.
var large = strings.Repeat("x", 400<<10)

func TestLargeRunsAreAdmittedByBytes(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		input, step, response string
		limit                 int
		want                  int64
	}{
		"input":           {input: large, limit: 1 << 20, want: 3},
		"journal":         {step: large, limit: 1 << 20, want: 3},
		"response":        {response: large, limit: 1 << 20, want: 3},
		"above the limit": {step: large, limit: 1, want: 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b, cfg, l := setup(t), fast(), &lobby{open: make(chan struct{})}
			b.serve(t, func(store.ClaimedOperation) json.RawMessage { return []byte(`"` + c.response + `"`) })
			flow := func(last func(context.Context, *workflow.Run) error) workflow.Workflow {
				return workflow.Define("large", func(ctx context.Context, run *workflow.Run, _ string) (int, error) {
					if _, err := workflow.Do(ctx, run, "step", func(context.Context) (string, error) { return c.step, nil }); err != nil {
						return 0, err
					}
					if _, err := (workflow.Tool[any, json.RawMessage]{Name: "echo"}).Call(ctx, run, "call", 1); err != nil {
						return 0, err
					}
					return 0, last(ctx, run)
				})
			}
			runs := b.createMany(t, 8, "large", `"`+c.input+`"`)
			var grown atomic.Int64
			cfg.DrainTimeout = time.Millisecond
			first := b.start(t, cfg, b.open(t, "worker", 4), flow(func(ctx context.Context, _ *workflow.Run) error {
				grown.Add(1)
				<-ctx.Done()
				return context.Cause(ctx)
			}))
			b.await(t, runs[0], "the runs to grow", func(row) bool { return grown.Load() == 8 })
			first.stop()
			first.wait(t)
			cfg.ActiveBytes = c.limit
			b.start(t, cfg, b.open(t, "worker", 4), bystander, flow(func(ctx context.Context, _ *workflow.Run) error {
				_, err := l.Complete(ctx, agent.Request{})
				return err
			}))
			b.expectAdmitted(t, l, c.want, runs)
		})
	}
}

func TestSmallRunsPassLargeRunsOfTheirWorkflow(t *testing.T) {
	t.Parallel()
	b := setup(t)
	cfg := fast()
	cfg.Slots = 4
	cfg.ActiveBytes = 1 << 20
	l := &lobby{open: make(chan struct{})}
	runs := b.createMany(t, 10, "sized", `"`+large+`"`)
	b.start(t, cfg, b.open(t, "worker", 4), bystander, workflow.Define("sized", func(ctx context.Context, _ *workflow.Run, input string) (n int, err error) {
		if input == large {
			_, err = l.Complete(ctx, agent.Request{})
		}
		return 0, err
	}))
	b.await(t, runs[0], "memory to fill", func(row) bool { return l.entered.Load() >= 3 })
	for _, run := range b.createMany(t, 3, "sized", `"small"`) {
		b.awaitStatus(t, run, protocol.RunSucceeded)
	}
	for _, run := range runs {
		if epoch := b.run(t, run).Epoch; epoch != 1 {
			t.Errorf("a large run was acquired %d times while memory was full, want once", epoch)
		}
	}
	b.expectAdmitted(t, l, 3, runs)
}

func TestRunsThatOutgrowTheLimitPark(t *testing.T) {
	t.Parallel()
	b, cfg := setup(t), fast()
	cfg.ActiveBytes, cfg.ParkAfter = 1<<20, time.Hour
	runs := b.createMany(t, 8, "grows", `1`)
	b.start(t, cfg, b.open(t, "worker", 4), workflow.Define("grows", func(ctx context.Context, run *workflow.Run, n int) (int, error) {
		if _, err := workflow.Do(ctx, run, "step", func(context.Context) (string, error) { return large, nil }); err != nil {
			return 0, err
		}
		return workflow.Tool[int, int]{Name: "echo"}.Call(ctx, run, "call", n)
	}))
	b.await(t, runs[0], "all but three runs to park", func(row) bool { return b.log.count("run parked") >= 5 })
	b.serve(t, echo)
	for _, run := range runs {
		b.awaitStatus(t, run, protocol.RunSucceeded)
	}
}

func TestRetriedRunIsMeasuredWithTheRunThatItResumes(t *testing.T) {
	t.Parallel()
	b, cfg, l := setup(t), fast(), &lobby{open: make(chan struct{})}
	var retried atomic.Bool
	flow := workflow.Define("large", func(ctx context.Context, run *workflow.Run, _ struct{}) (int, error) {
		if _, err := workflow.Do(ctx, run, "step", func(context.Context) (string, error) { return large, nil }); err != nil {
			return 0, err
		}
		if !retried.Load() {
			return 0, workflow.Fail(errors.New("not yet"))
		}
		_, err := l.Complete(ctx, agent.Request{})
		return 0, err
	})
	runs, first := make([]protocol.RunID, 6), b.start(t, cfg, b.open(t, "worker", 4), flow)
	task := func(i int) protocol.TaskID { return protocol.TaskID(fmt.Sprint("task-", i)) }
	for i := range runs {
		b.awaitStatus(t, b.create(t, store.NewTask{TaskID: task(i), Workflow: "large"}), protocol.RunFailed)
	}
	first.stop()
	first.wait(t)
	retried.Store(true)
	for i := range runs {
		var err error
		if runs[i], err = b.operator.RetryTask(t.Context(), store.RetryTask{TaskID: task(i), Actor: store.Actor{Name: "ann", Reason: "test"}}); err != nil {
			t.Fatal(err)
		}
	}
	cfg.ActiveBytes = 1 << 20
	b.start(t, cfg, b.open(t, "worker", 4), bystander, flow)
	b.expectAdmitted(t, l, 3, runs)
}
