package runtest

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/internal/vocab"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// RequestChat is the task "chat" of a Go workflow. It receives requests named "say", calls a child for each, and then
// continues as new. The child calls "pay". That call needs approval if the request's text is "large".
type RequestChat struct {
	t     testing.TB
	scene *ledgertest.Scene
}

// StartRequestChat returns a chat that waits for its first request.
func StartRequestChat(t testing.TB, s *ledgertest.Scene) RequestChat {
	t.Helper()
	turn := workflow.Define("turn", func(ctx context.Context, run *workflow.Run, text string) (json.RawMessage, error) {
		pay := workflow.Tool[map[string]int, json.RawMessage]{Name: "pay"}
		if text == "large" {
			pay.Hold = vocab.HoldApproval
		}
		return pay.Call(ctx, run, "pay", map[string]int{"amount": 5})
	})
	chat := workflow.Define("chat", func(ctx context.Context, run *workflow.Run, turns int) (int, error) {
		request, err := workflow.Signal[workflow.Request[string]]("say").Receive(ctx, run, "next")
		if err != nil {
			return 0, err
		}
		if _, err := turn.Call(ctx, run, "turn", request.Data); err != nil {
			return 0, err
		}
		return 0, workflow.ContinueAsNew(turns + 1)
	})
	Await(t, s, start(t, s, []byte("0"), chat, turn), "waiting for signal say")
	return RequestChat{t, s}
}

// Say sends a request.
func (c RequestChat) Say(text string) {
	c.t.Helper()
	data, _ := json.Marshal(workflow.Request[string]{Data: text, ReplyTo: "reply.to-ann"}) // strings
	c.Signal("chat", "say", string(data))
}

// Signal sends any signal to any task.
func (c RequestChat) Signal(task protocol.TaskID, name, data string) {
	c.t.Helper()
	if _, err := c.scene.Operator.SendSignal(c.t.Context(), store.Signal{TaskID: task, Name: name, Data: []byte(data)}, store.Actor{Name: "ann"}); err != nil {
		c.t.Fatal(err)
	}
}

// Finish sends n requests, and completes their calls. It returns when the chat has continued as new after the last one.
func (c RequestChat) Finish(n int) {
	c.t.Helper()
	const active = `SELECT active_run_id::text FROM leasehold.agent_tasks WHERE task_id = 'chat'`
	for i := range n {
		before := c.scene.Text(active)
		c.Say(fmt.Sprint("message ", i))
		c.scene.Until("the chat's next run", func() bool {
			c.scene.Succeed("pay")
			return c.scene.Text(active) != before
		})
	}
}

// Hold sends a request whose call needs approval, and returns that call.
func (c RequestChat) Hold() protocol.OperationID {
	c.t.Helper()
	const held = `SELECT coalesce(max(operation_id), '') FROM leasehold.tool_operations WHERE hold IS NOT NULL`
	c.Say("large")
	c.scene.Until("the call that needs approval", func() bool { return c.scene.Text(held) != "" })
	return protocol.OperationID(c.scene.Text(held))
}
