//go:build ci

package interrupt_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

func TestApprovalAfterAnInterruptSendsNothingWithoutAWorker(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	c := &chat{task: "chat", parallel: true, calls: []agent.ToolCall{toolCall("pay", "own", 100), toolCall("clerk", "sub", 0)}}
	s.submit(c)
	stop := s.startWorker(s.Worker)
	s.Until("two approvals", func() bool { return len(s.held()) == 2 })
	s.must(stop())
	c.interrupt()
	for _, op := range s.held() {
		s.must(s.approve(op))
		s.Until("the fence to refuse the call", func() bool { return s.Column(op.OperationID, "hold") == "unwanted" })
		request := []byte(`{"task":"chat","id":"amended","amount":1}`)
		amended, err := s.Operator.AmendOperation(t.Context(), store.Amendment{OperationID: op.OperationID, Digest: op.Digest, Request: request, Actor: operator})
		s.must(err)
		if hold := s.Column(amended, "hold"); hold != "unwanted" {
			t.Errorf("an amendment has changed the hold to %q", hold)
		}
	}
	s.startWorker(s.Worker)
	s.finish()
	// The parent has made two model calls, and the clerk one.
	result := s.Text(`SELECT result::text FROM leasehold.agent_runs WHERE task_id = 'chat'`)
	if len(c.effects) != 1 || !strings.Contains(result, `"input_tokens": 300`) {
		t.Errorf("effects %v, result %s", c.effects, result)
	}
}

func TestInterruptEndsACallThatWaitsForItsService(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	c := &chat{task: "chat", calls: []agent.ToolCall{toolCall("down", "call", 1)}}
	s.submit(c)
	s.startWorker(s.Worker)
	s.Until("a long backoff", func() bool {
		return s.Text(`WITH late AS (UPDATE leasehold.tool_operations SET next_attempt_at = now() + interval '1 hour'
			WHERE status = 'unknown' AND reconcile_owner IS NULL RETURNING 1) SELECT count(*)::text FROM late`) == "1"
	})
	c.interrupt()
	if told := s.finish(); told["had no effect"] != 1 {
		t.Errorf("the model was told %v", told)
	}
}

func TestInterruptAwaitsTheCallOfASubAgent(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	c := &chat{task: "chat", calls: []agent.ToolCall{toolCall("clerk", "sub", 0)}, moment: "sub-mail"}
	s.submit(c)
	interrupt := c.interrupt
	respond := make(chan struct{})
	c.interrupt = func() {
		interrupt()
		select {
		case <-respond:
		case <-t.Context().Done():
		}
	}
	s.startWorker(s.Worker)
	s.Until("the parent to cancel the clerk", func() bool { return s.holds(`EXISTS (SELECT FROM leasehold.run_journal WHERE payload ? 'cancel')`) })
	s.must(s.Worker.RelayChildUpdates(t.Context()))
	if !s.holds(`SELECT bool_and(status = 'running') FROM leasehold.agent_runs`) {
		t.Error("the clerk was cancelled during its call")
	}
	close(respond)
	s.finish()
	if told := c.requests[1].Messages[3].Content; !strings.Contains(told, "(took effect)") {
		t.Errorf("the model was told %q", told)
	}
}

func TestOrderedCallsCountAsStartedTogetherForTheirIntent(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	again := toolCall("mail", "first", 2)
	again.ID = "second"
	c := &chat{task: "chat", calls: []agent.ToolCall{toolCall("mail", "first", 1), toolCall("get", "between", 0), again}}
	s.submit(c)
	s.startWorker(dyingStore{s.Worker})
	s.Until("the second mail to be held", func() bool { return len(s.held()) == 1 })
	c.interrupt()
	if told := s.finish(); told["receipt"] != 2 || told["withdrawn"] != 1 {
		t.Errorf("the model was told %v", told)
	}
}
