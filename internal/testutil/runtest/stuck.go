package runtest

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/worker"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

// Secret is the hidden request field of the tool "vault". Its error and its workflow's repeat it.
const Secret = "5555-4444-3333-1111"

// Planted is a task of [Stuck], with the kind of its cause and a part of its summary.
type Planted struct {
	Task    protocol.TaskID
	Kind    store.CauseKind
	Summary string
}

// Stuck creates tasks that are stuck in different ways, and waits until they are. It also creates
// three that are not: "sleeper" sleeps, "listener" waits for a signal and "broken" has failed. The
// task "refund" belongs to the tenant "acme".
func Stuck(t testing.TB, s *ledgertest.Scene) []Planted {
	t.Helper()
	ctx, ann := t.Context(), store.Actor{Name: "ann", Reason: "maintenance"}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	_, err := s.Operator.PauseQueue(ctx, "bulk", ann)
	must(err)
	_, err = s.Operator.HoldTool(ctx, store.ToolHold{Tool: "sms", For: time.Hour, Actor: ann})
	must(err)
	must(s.Dispatcher.ReportBottlenecks(ctx, map[string]store.ToolLimit{"geocode": store.LimitRate}, time.Hour))
	s.Blocked()

	job := func(id protocol.TaskID, does string) store.NewTask {
		return store.NewTask{TaskID: id, Workflow: "job", Input: json.RawMessage(`"` + does + `"`)}
	}
	ask := func(id protocol.TaskID, model string) store.NewTask {
		return store.NewTask{TaskID: id, Workflow: agent.Name, Input: json.RawMessage(`{"model":"` + model + `","prompt":"Hello"}`)}
	}
	refund, export, misqueued := job("refund", "wire"), job("export", "sleep"), job("misqueued", "sleep")
	refund.Tenant, export.Queue, misqueued.Queue = "acme", "bulk", "defualt"
	sleeper, second := job("sleeper", "sleep"), job("second-in-line", "sleep")
	sleeper.ConcurrencyKey, second.ConcurrencyKey, second.Priority = "account-7", "account-7", 1
	created, err := s.Operator.CreateTasks(ctx, ann, []store.NewTask{
		refund, export, misqueued, sleeper, second, job("invoice", "mail"), job("sync", "crm"), job("charge", "pay"), job("remind", "sms"),
		job("locate", "geocode"), job("store-card", "vault"), job("use-card", "leak"), job("decide", "ask"), job("ship", "error"), job("pack", "policy"),
		job("batch", "child"), job("listener", "signal"), job("broken", "fail"), job("classify", "model"),
		ask("support", "main"), ask("misconfigured", "mian"),
		{TaskID: "mistyped", Workflow: "jbo"},
	})
	must(err)
	for _, c := range created {
		must(c.Err)
	}
	startStuckWorker(t, s)

	for _, r := range []struct{ tool, basis, detail, attention string }{
		{"mail", "unknown", "connection reset by peer", "no response, and the tool is not idempotent"},
		{"crm", "not_sent", "not sent: connection refused", ""},
		{"pay", "unknown", "no response within 10s", ""},
		{"vault", "not_executed", "cannot store " + Secret + " now", ""},
		{"cards", "succeeded", "", ""},
	} {
		var claims []store.ClaimedOperation
		s.Until("a call to "+r.tool, func() bool {
			claims, err = s.Dispatcher.ClaimOperations(ctx, store.ClaimRequest{Owner: protocol.NewOwner(), Slots: map[string]int{r.tool: 1}, TTL: time.Minute})
			must(err)
			return len(claims) == 1
		})
		result := store.OperationResult{
			Claim: claims[0].Claim, Call: protocol.NewCallID(), Digest: claims[0].Digest, Status: protocol.OperationUnknown, Basis: r.basis,
			Evidence: json.RawMessage(`{"detail":"` + r.detail + `"}`), Attention: r.attention, NextAttempt: time.Hour,
		}
		if r.basis == "succeeded" {
			result.Status, result.Result = protocol.OperationSucceeded, json.RawMessage(`{}`)
		}
		out, err := s.Dispatcher.CompleteOperations(ctx, []store.OperationResult{result})
		must(err)
		must(out[0].Err)
	}
	s.Until("all runs to wait", func() bool {
		return s.Text(`SELECT (EXISTS (SELECT FROM leasehold.worker_reports)
		  AND NOT EXISTS (SELECT FROM leasehold.worker_leases WHERE owner <> '')
		  AND NOT EXISTS (SELECT FROM leasehold.slot_updates)
		  AND NOT EXISTS (SELECT FROM leasehold.run_queue WHERE ready AND queue = 'default' AND workflow <> 'jbo'))::text`) == "true"
	})
	return []Planted{
		{"invoice", store.CauseReview, "call to mail needs manual review: no response, and the tool is not idempotent"},
		{"refund", store.CauseApproval, "call to wire needs approval"},
		{"decide", store.CauseQuestion, "needs an answer: Refund 49 EUR?"},
		{"blocked-order", store.CauseBlocked, "code does not fit the journal: a recorded call was skipped"},
		{"mistyped", store.CauseNoWorker, "no worker serves workflow jbo"},
		{"misqueued", store.CauseNoWorker, "no worker serves queue defualt for workflow job"},
		{"misconfigured", store.CauseNoWorker, "no worker serves model mian"},
		{"export", store.CausePaused, "queue bulk is paused by ann: maintenance"},
		{"remind", store.CausePaused, "tool sms is paused by ann: maintenance"},
		{"sync", store.CauseToolDown, "tool crm is unavailable: not sent: connection refused"},
		{"store-card", store.CauseToolDown, "tool vault is unavailable: cannot store"},
		{"support", store.CauseModelDown, "model main is unavailable: 503 Service Unavailable"},
		{"classify", store.CauseModelDown, "the model is unavailable: 503 Service Unavailable"},
		{"charge", store.CauseLostResponse, "outcome of the call to pay is unknown: no response within 10s"},
		{"ship", store.CauseRetrying, "attempt 1 of 10 failed: warehouse is closed"},
		{"use-card", store.CauseRetrying, "failed: (hidden)"},
		{"pack", store.CauseRetrying, "out of boxes"},
		{"batch", store.CauseChild, "child job: call to wire needs approval"},
		{"second-in-line", store.CauseLimit, "concurrency key account-7 is at its limit of 1"},
		{"locate", store.CauseLimit, "tool geocode is at its limit (rate)"},
	}
}

func startStuckWorker(t testing.TB, s *ledgertest.Scene) {
	t.Helper()
	cfg := worker.DefaultConfig()
	cfg.PollInterval, cfg.ParkAfter, cfg.RetryBase, cfg.RetryCap = 50*time.Millisecond, time.Millisecond, time.Hour, time.Hour
	cfg.Name, cfg.Queues, cfg.Models = "test", []string{"default", "bulk"}, []string{"main"}
	plain := tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: 1}
	wire, vault := plain, plain
	wire.Approval, vault.Hidden = true, &tools.Hidden{Request: []string{"/card"}}
	cfg.Tools = map[string]tools.Capabilities{
		"mail": plain, "crm": plain, "pay": plain, "sms": plain, "geocode": plain, "wire": wire, "vault": vault, "cards": vault,
	}
	agents := agent.New(agent.Config{Models: map[string]agent.Model{"main": downModel{}}})
	w, err := worker.New(cfg, s.Worker, []workflow.Workflow{workflow.Define("job", runJob), agents}, slog.New(slog.DiscardHandler), worker.Metrics{})
	if err != nil {
		t.Fatal(err)
	}
	ledgertest.Run(t, w)
}

// runJob does what its input says, or else calls the tool of that name.
func runJob(ctx context.Context, run *workflow.Run, does string) (out string, err error) {
	switch does {
	case "model":
		ctx = agent.WithConfig(ctx, agent.Config{Models: map[string]agent.Model{"main": downModel{}}})
		_, err = agent.Complete(ctx, run, "ask", "main", agent.Request{Messages: []agent.Message{{Role: agent.RoleUser, Content: "Hello"}}})
	case "sleep":
		err = run.Sleep(ctx, "nap", time.Hour)
	case "signal":
		return workflow.Signal[string]("go").Receive(ctx, run, "wait")
	case "ask":
		return workflow.Signal[string]("answer").Ask(ctx, run, "ask", "Refund 49 EUR?").Get(ctx)
	case "child":
		return workflow.Child[string, string]("job").Call(ctx, run, "payout", "wire")
	case "error":
		err = errors.New("warehouse is closed")
	case "fail":
		err = workflow.Fail(errors.New("order 4711 does not exist"))
	case "policy":
		policy := workflow.Policy{Attempts: 3, Backoff: time.Hour, MaxBackoff: time.Hour}
		return workflow.Step(ctx, run, "pack", policy, func(context.Context) (string, error) { return "", errors.New("out of boxes") })
	case "leak":
		if _, err = (workflow.Tool[any, json.RawMessage]{Name: "cards"}).Call(ctx, run, "call", map[string]string{"card": Secret}); err == nil {
			err = errors.New("declined: " + Secret)
		}
	case "vault":
		_, err = workflow.Tool[any, json.RawMessage]{Name: does}.Call(ctx, run, "call", map[string]string{"card": Secret})
	default:
		_, err = workflow.Tool[any, json.RawMessage]{Name: does}.Call(ctx, run, "call", map[string]int{"amount": 49})
	}
	return "", err
}

type downModel struct{}

func (downModel) Complete(context.Context, agent.Request) (agent.Response, error) {
	return agent.Response{}, &agent.ModelError{
		Kind: agent.Unavailable, RetryAfter: time.Hour, Message: "http://127.0.0.1:8000/v1 responded with 503 Service Unavailable",
		Brief: "503 Service Unavailable",
	}
}
