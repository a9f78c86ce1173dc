//go:build suite

package observability_test

import (
	"bytes"
	"encoding/hex"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

func TestAgentSpansFollowTheGenAIConventions(t *testing.T) {
	t.Parallel()
	w, c := labtest.New(t, &programs), newCollector(t)
	model := modeltest.Start(func(r modeltest.Request) modeltest.Reply {
		if r.Turn() == 1 {
			return modeltest.Calls(modeltest.Call("pay", `{"note":"private words"}`))
		}
		return modeltest.Reply{Text: "private words"}
	})
	t.Cleanup(model.Close)
	w.AddModel("main", model.BaseURL)
	w.AddTool("pay", lab.NewTool(t), tools.ClassOperationQuery, nil)
	w.Override(map[string]string{"tracing.endpoint": c.URL})
	for _, role := range []string{"worker", "dispatcher", "reconciler"} {
		w.Start(role, lab.LongLeases())
	}
	run := w.Submit(store.NewTask{TaskID: "refund", Workflow: "agent", Input: []byte(`{"model":"main","prompt":"private words","tools":["pay"]}`)})

	want := map[string]map[string]string{
		"invoke_agent agent": {"gen_ai.operation.name": "invoke_agent", "gen_ai.agent.name": "agent", "gen_ai.conversation.id": "refund"},
		"chat scripted": {
			"gen_ai.operation.name": "chat", "gen_ai.provider.name": "openai", "gen_ai.request.model": "scripted", "gen_ai.response.model": "scripted-1",
		},
		"execute_tool pay": {"gen_ai.operation.name": "execute_tool", "gen_ai.tool.name": "pay", "gen_ai.tool.call.id": "turn-1.call-1"},
	}
	got := map[string]span{}
	w.Until("the agent's spans", func() bool {
		for _, s := range c.of(hex.EncodeToString(run[:])) {
			if want[s.GetName()] != nil {
				got[s.GetName()] = s
			}
		}
		return len(got) == len(want)
	})
	for name, attributes := range want {
		for key, value := range attributes {
			if have := attribute(got[name].GetAttributes(), key); have != value {
				t.Errorf("%s: %s is %q, want %q", name, key, have, value)
			}
		}
	}
	var tokens int64
	for _, a := range got["chat scripted"].GetAttributes() {
		if a.GetKey() == "gen_ai.usage.input_tokens" {
			tokens = a.GetValue().GetIntValue()
		}
	}
	if leaked := bytes.Contains(c.received(), []byte("private words")); leaked || tokens != modeltest.InputTokens {
		t.Errorf("%d input tokens; content in the trace: %t", tokens, leaked)
	}
}
