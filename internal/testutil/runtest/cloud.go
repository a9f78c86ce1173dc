package runtest

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/dispatcher"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/reconciler"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/worker"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/compensation"
)

// Cloud runs clusters on a real worker, dispatcher and reconciler. A cluster has the children web-1 to web-3.
// Each makes the calls volume, address, record and server, which all have an inherited undo.
type Cloud struct {
	t     testing.TB
	scene *ledgertest.Scene
}

// StartCloud starts the three roles. The tool create hides the given fields, which may be nil.
func StartCloud(t testing.TB, s *ledgertest.Scene, hidden *tools.Hidden) Cloud {
	t.Helper()
	c := Cloud{t, s}
	remove := tools.Capabilities{Class: tools.ClassIdempotencyKey, RetentionMS: 86_400_000, MaxRequestMS: 2000}
	create := remove
	create.Hidden = hidden
	registry := ledgertest.Registry(t,
		tools.Tool{Name: "create", Kind: "cloud", Adapter: cloudAdapter{}, Capabilities: create, Slots: 8},
		tools.Tool{Name: "remove", Kind: "cloud", Adapter: cloudAdapter{}, Capabilities: remove, Slots: 8})
	log := slog.New(slog.DiscardHandler)
	cfg := worker.DefaultConfig()
	cfg.PollInterval, cfg.ParkAfter = 50*time.Millisecond, time.Millisecond
	cfg.Tools = map[string]tools.Capabilities{"create": create, "remove": remove}
	workflows := []workflow.Workflow{workflow.Define("cluster", runCluster), workflow.Define("machine", runMachine), compensation.New()}
	w, err := worker.New(cfg, s.Worker, workflows, log, worker.Metrics{})
	c.check(err)
	ledgertest.Run(t, w)
	d, err := dispatcher.New(dispatcher.DefaultConfig(), s.Dispatcher, registry, log, dispatcher.Hooks{})
	c.check(err)
	ledgertest.Run(t, d)
	r, err := reconciler.New(reconciler.DefaultConfig(), s.Reconciler, registry, log, reconciler.Hooks{})
	c.check(err)
	ledgertest.Run(t, r)
	return c
}

func (c Cloud) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// Create submits a cluster whose last call, the server of web-3, has the given outcome.
func (c Cloud) Create(task protocol.TaskID, last tools.Kind) {
	c.t.Helper()
	created, err := c.scene.Operator.CreateTasks(c.t.Context(), store.Actor{Name: "ann"},
		[]store.NewTask{{TaskID: task, Workflow: "cluster", Input: fmt.Appendf(nil, "%q", last)}})
	c.check(err)
	c.check(created[0].Err)
}

// AwaitCall waits for the only call with the given outcome.
func (c Cloud) AwaitCall(kind tools.Kind) protocol.OperationID {
	c.t.Helper()
	var id string
	c.scene.Until("a call with the outcome "+string(kind), func() bool {
		id = c.scene.Text(`SELECT min(operation_id) FROM leasehold.operation_journal
		  WHERE kind = 'result' AND basis = $1 AND operation_id LIKE '%/server/1'`, string(kind))
		return id != "null"
	})
	return protocol.OperationID(id)
}

// AwaitEnd waits until no run is live.
func (c Cloud) AwaitEnd() {
	c.t.Helper()
	c.scene.Until("all runs to end", func() bool {
		return c.scene.Text(`SELECT count(*)::text FROM leasehold.agent_runs WHERE finished_at IS NULL`) == "0"
	})
}

// Abandon cancels a cluster whose last call has lost its response, and waits until that call needs an operator.
func (c Cloud) Abandon(task protocol.TaskID) protocol.OperationID {
	c.t.Helper()
	c.Create(task, tools.Unknown)
	id := c.AwaitCall(tools.Unknown)
	_, err := c.scene.Operator.CancelTask(c.t.Context(), task, store.Actor{Name: "ann", Reason: "not needed"})
	c.check(err)
	c.scene.Until("the review", func() bool {
		// Skip the reconciler's backoff.
		c.scene.Exec(`BEGIN; SET LOCAL session_replication_role = replica;
		  UPDATE leasehold.tool_operations SET next_attempt_at = now()
		  WHERE next_attempt_at > now() AND reconcile_owner IS NULL AND operation_id = '` + string(id) + `'; COMMIT`)
		return c.scene.Column(id, "attention") != "null"
	})
	return id
}

type cloudRequest struct {
	Outcome tools.Kind `json:"outcome"`
	Token   string     `json:"token,omitempty"`
}

func runCluster(ctx context.Context, run *workflow.Run, last tools.Kind) (string, error) {
	for i, kind := range []tools.Kind{tools.Succeeded, tools.Succeeded, last} {
		machine := workflow.Child[tools.Kind, string]("machine")
		if _, err := machine.Call(ctx, run, protocol.StepID(fmt.Sprint("web-", i+1)), kind); err != nil {
			return "", err
		}
	}
	return "ready", nil
}

func runMachine(ctx context.Context, run *workflow.Run, server tools.Kind) (string, error) {
	create := workflow.Tool[cloudRequest, json.RawMessage]{
		Name: "create", Compensate: &workflow.Compensation{Tool: "remove", Request: cloudRequest{Outcome: tools.Succeeded}, Inherited: true},
	}
	for _, step := range []protocol.StepID{"volume", "address", "record"} {
		if _, err := create.Call(ctx, run, step, cloudRequest{tools.Succeeded, Secret}); err != nil {
			return "", err
		}
	}
	_, err := create.Call(ctx, run, "server", cloudRequest{server, Secret})
	return "ready", err
}

// cloudAdapter returns the outcome that a request names. Only a server has a remote id.
type cloudAdapter struct{}

func (cloudAdapter) Call(_ context.Context, req tools.Request) tools.Outcome {
	var in cloudRequest
	_ = json.Unmarshal(req.Body, &in) // the workflows above wrote it
	out := tools.Outcome{Kind: in.Outcome}
	switch {
	case in.Outcome == tools.Rejected:
		out.Detail = "no quota left for " + in.Token
	case in.Outcome == tools.NotExecuted:
		out.Answer = json.RawMessage(`{"status":423,"error":"the volume is locked"}`)
		out.RetryAfter = time.Hour // during a resend, the call's outcome is unknown, and views rightly say so
	case in.Outcome == tools.Unknown:
		out.Detail = "connection reset"
	case req.StepID == "server":
		out.RemoteID, out.Detail = "srv-42", "booting"
	default:
		out.Result = fmt.Appendf(nil, `{"id":"%s-7","owner":%q}`, req.StepID, in.Token)
	}
	return out
}
