//go:build suite

package replay_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/worker"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/compensation"
)

// platform is a worker with default settings on PostgreSQL, and these tools, which all return their request:
//
//   - echo succeeds;
//   - once succeeds, and has once_within;
//   - flaky rejects each request the first time;
//   - slow stays in flight until its run has the step "moved-on".
type platform struct {
	*ledgertest.Scene
	t        *testing.T
	stop     func() error
	inFlight []store.ClaimedOperation
	rejected map[string]bool
	effects  []string
}

var (
	echo  = workflow.Tool[string, string]{Name: "echo"}
	once  = workflow.Tool[string, string]{Name: "once"}
	flaky = workflow.Tool[string, string]{Name: "flaky"}
	slow  = workflow.Tool[string, string]{Name: "slow"}
	held  = workflow.Tool[string, string]{Name: "echo", Hold: workflow.HoldApproval}
)

const number = workflow.Signal[int]("number")

// code is the workflow under test.
type code func(context.Context, *workflow.Run, int) (string, error)

func (c code) workflow() workflow.Definition[int, string] { return workflow.Define("main", c) }

// helper is a child that does what its input says.
var helper = workflow.Define("helper", func(ctx context.Context, r *workflow.Run, mode string) (string, error) {
	const self = workflow.Child[string, string]("helper")
	switch mode {
	case "wait":
		_, err := number.Receive(ctx, r, "wait")
		return "signalled", err
	case "nest":
		return self.Call(ctx, r, "grandchild", "wait")
	case "once":
		return once.Call(ctx, r, "call", mode)
	case "reuse":
		return workflow.Reuse(once.Call(ctx, r, "call", "once"))
	case "book":
		undo := &workflow.Compensation{Tool: "echo", Request: "unbook", Inherited: true}
		return workflow.Tool[string, string]{Name: "echo", Compensate: undo}.Call(ctx, r, "call", mode)
	case "continue":
		return "", workflow.ContinueAsNew("continued")
	case "flaky":
		if _, err := echo.Call(ctx, r, "before", "before"); err != nil {
			return "", err
		}
		return flaky.Call(ctx, r, "call", mode)
	}
	return echo.Call(ctx, r, "call", mode)
})

func newPlatform(t *testing.T) *platform {
	t.Helper()
	return newPlatformFor(t, store.NewTask{TaskID: "main", Workflow: "main", Input: []byte("0")})
}

func newPlatformFor(t *testing.T, task store.NewTask) *platform {
	t.Helper()
	p := &platform{Scene: ledgertest.New(t), t: t, rejected: map[string]bool{}, stop: func() error { return nil }}
	_, err := p.Operator.CreateTasks(t.Context(), tester, []store.NewTask{task})
	p.must(err)
	return p
}

func (p *platform) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

// deploy replaces the worker.
func (p *platform) deploy(c code) {
	p.must(p.stop())
	p.stop = p.startWorker("default", c.workflow(), helper)
}

func (p *platform) startWorker(queue string, workflows ...workflow.Workflow) (stop func() error) {
	cfg, none := worker.DefaultConfig(), tools.Capabilities{Class: tools.ClassNone}
	cfg.Queues = []string{queue}
	cfg.Name, cfg.Tools = "test", map[string]tools.Capabilities{"echo": none, "flaky": none, "slow": none}
	cfg.Tools["once"] = tools.Capabilities{Class: tools.ClassNone, OnceWithinMS: time.Hour.Milliseconds()}
	log := slog.New(slog.NewTextHandler(p.t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	role, err := worker.New(cfg, p.Worker, append(workflows, compensation.New()), log, worker.Metrics{})
	p.must(err)
	return ledgertest.Run(p.t, role)
}

func (p *platform) signal(data string) {
	_, err := p.Operator.SendSignal(p.t.Context(), store.Signal{TaskID: "main", Name: string(number), Data: []byte(data)}, tester)
	p.must(err)
}

func (p *platform) retry() {
	_, err := p.Operator.RetryTask(p.t.Context(), store.RetryTask{TaskID: "main", Actor: tester})
	p.must(err)
}

func (p *platform) run() protocol.RunID {
	return protocol.RunID(uuid.MustParse(p.Text(`SELECT active_run_id::text FROM leasehold.agent_tasks WHERE task_id = 'main'`)))
}

func (p *platform) dispatch() {
	// The slow tool is claimed last and before any result, so a finished call proves that an earlier slow one is in flight.
	for _, slots := range []map[string]int{{"echo": 50, "once": 50, "flaky": 50}, {"slow": 50}} {
		claimed, err := p.Dispatcher.ClaimOperations(p.t.Context(), store.ClaimRequest{Owner: protocol.NewOwner(), Slots: slots, TTL: time.Hour})
		p.must(err)
		p.inFlight = append(p.inFlight, claimed...)
	}
	p.inFlight = slices.DeleteFunc(p.inFlight, func(c store.ClaimedOperation) bool {
		if c.Tool == "slow" && !p.holds(`EXISTS (SELECT FROM leasehold.run_journal WHERE step_id = 'moved-on')`) {
			return false
		}
		result := store.OperationResult{
			Claim: c.Claim, Call: protocol.NewCallID(), Digest: c.Digest, Status: protocol.OperationSucceeded, Basis: "succeeded", Result: c.Body,
		}
		if request := strings.Trim(string(c.Body), `"`); c.Tool == "flaky" && !p.rejected[request] {
			p.rejected[request], result.Status, result.Basis = true, protocol.OperationFailedFinal, "rejected"
		} else {
			p.effects = append(p.effects, request)
		}
		outcomes, err := p.Dispatcher.CompleteOperations(p.t.Context(), []store.OperationResult{result})
		p.must(err)
		p.must(outcomes[0].Err)
		return true
	})
}

func (p *platform) holds(condition string) bool {
	return p.Text(`SELECT (`+condition+`)::text`) == "true"
}

// until dispatches calls until an SQL condition holds, and then checks the ledger.
func (p *platform) until(condition string) {
	p.t.Helper()
	p.Until(condition, func() bool { p.dispatch(); return p.holds(condition) })
	checkLedger(p.t, p.Scene)
}

func checkLedger(t *testing.T, scene *ledgertest.Scene) {
	t.Helper()
	findings, err := scene.Operator.Doctor(t.Context(), store.DoctorOptions{})
	findings = slices.DeleteFunc(findings, func(f store.Finding) bool { return f.Severity != store.SeverityError || f.Group != store.DoctorLedger })
	if err != nil || len(findings) > 0 {
		t.Fatalf("doctor: %+v, %v", findings, err)
	}
	if differing := scene.Text(`SELECT string_agg(o.operation_id, ' ') FROM leasehold.agent_tasks t,
	  leasehold.effect_states(t.task_id, NULL, 'none', false) e, leasehold.find_operation(e.operation_id) o
	  WHERE NOT EXISTS (SELECT FROM leasehold.undoable_effect(o) u WHERE (u.state, u.taken_by) IS NOT DISTINCT FROM (e.state, e.taken_by))`); differing != "null" {
		t.Fatalf("these effects have another state when they are read alone: %s", differing)
	}
	// A child that an operator has retried since its parent's end keeps its effects.
	if left := scene.Text(`SELECT string_agg(e.operation_id, ' ') FROM leasehold.agent_tasks t
	  JOIN leasehold.agent_runs p ON p.run_id = t.active_run_id AND p.status IN ('failed','cancelled') AND NOT leasehold.cancel_pending(t.task_id)
	  JOIN leasehold.child_tasks c ON c.parent_run_id = p.run_id, leasehold.open_compensations(p.run_id, 'succeeded') e
	  WHERE e.task_id = c.task_id AND e.call @> '{"inherited":true}'
	    AND NOT EXISTS (SELECT FROM leasehold.agent_runs r WHERE r.task_id = c.task_id AND r.created_at > p.finished_at)`); left != "null" {
		t.Fatalf("these inherited undos have not followed their parent's end: %s", left)
	}
}

func (p *platform) parked(runs int) {
	p.t.Helper()
	p.until(fmt.Sprint(`(SELECT count(*) FROM leasehold.run_waits) = `, runs))
}

// ends waits for all runs. want is the task's result, or its status if it has none.
func (p *platform) ends(want, effects string) {
	p.t.Helper()
	p.until(`NOT EXISTS (SELECT FROM leasehold.worker_leases)`)
	got := p.Text(`SELECT coalesce(result #>> '{}', status) FROM leasehold.agent_runs WHERE run_id = $1`, p.run().String())
	checkEnd(p.t, got, want, p.effects, effects)
}

func checkEnd(t *testing.T, got, want string, effects []string, wantEffects string) {
	t.Helper()
	slices.Sort(effects)
	if got != want || strings.Join(effects, " ") != wantEffects {
		t.Fatalf("got %q with effects %q, want %q with %q", got, effects, want, wantEffects)
	}
}

// classify names what workflow code can tell about an error.
func classify(err error) string {
	call, isCall := errors.AsType[*workflow.CallError](err)
	child, isChild := errors.AsType[*workflow.ChildError](err)
	switch {
	case isCall:
		return "call " + string(call.Status)
	case isChild:
		return "child " + string(child.Status)
	case errors.Is(err, workflow.ErrMayTakeEffect):
		return "timeout, sent"
	case errors.Is(err, context.DeadlineExceeded):
		return "timeout"
	}
	return fmt.Sprint(err)
}

// getBriefly is Get with a short timeout.
func getBriefly[T any](ctx context.Context, f workflow.Future[T]) error {
	ctx, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
	defer cancel()
	_, err := f.Get(ctx)
	return err
}
