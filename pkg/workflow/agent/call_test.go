//go:build ci

package agent_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

func TestRunOutlastsALongOutage(t *testing.T) {
	t.Parallel()
	s := setup(t)
	s.SkipReplay, s.respond = true, func(agent.Request) outcome {
		if len(s.requests) <= 200 {
			return fails(agent.Unavailable)
		}
		return says("done")
	}
	if out := s.run(agent.Input{}); out.Turns != 1 || s.Elapsed() < 4*time.Hour {
		t.Errorf("%d turns in %s", out.Turns, s.Elapsed())
	}
}

func TestFallbackAnswersAtOnceAndGetsOnlyItsOwnSignatures(t *testing.T) {
	t.Parallel()
	for _, kind := range []agent.ErrorKind{agent.Unavailable, agent.Lost, agent.Rejected} {
		s := setup(t, signed(calls(call("pay_refund", `{"n":1}`)), "main"), fails(kind), says("done"))
		if kind == agent.Rejected {
			s.script = slices.Insert(s.script, 1, fails(kind)) // also without its reasoning
		}
		s.fallback = setup(t, signed(calls(call("pay_refund", `{"n":2}`)), "spare"))
		if out := s.run(agent.Input{}); string(out.Answer) != `"done"` || len(s.Calls()) != 2 || s.Elapsed() != 0 {
			t.Fatalf("%s: %s after %d effects and %s", kind, out.Answer, len(s.Calls()), s.Elapsed())
		}
		if spare, main := signatures(s.fallback.requests[0]), signatures(s.requests[len(s.requests)-1]); spare != "" || main != "main main" {
			t.Errorf("%s: the fallback got %q, and the model %q", kind, spare, main)
		}
	}
}

func TestRunFailsOnlyIfEveryModelRejects(t *testing.T) {
	t.Parallel()
	s := setup(t, fails(agent.Unavailable), fails(agent.Rejected), fails(agent.Rejected), says("done"))
	s.fallback = setup(t, fails(agent.Rejected), fails(agent.Unavailable), fails(agent.Rejected))
	if _, err := s.try(agent.Input{}); err == nil || !strings.Contains(err.Error(), `model "spare"`) || len(s.requests) != 3 || len(s.fallback.requests) != 3 {
		t.Fatalf("%v after %d and %d requests", err, len(s.requests), len(s.fallback.requests))
	}
	if out, err := workflowtest.Retry[agent.Output](s.Env); err != nil || string(out.Answer) != `"done"` {
		t.Errorf("retry: %s, %v", out.Answer, err)
	}
}

func TestRefusedAccountHoldsTheRun(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		conversation, account, waits bool
	}{{true, true, true}, {false, true, true}, {false, false, false}} {
		s := setup(t, outcome{err: &agent.ModelError{Kind: agent.Rejected, Account: c.account}}, says("done"))
		if c.conversation {
			s.say(agent.UserMessage{})
		}
		if _, err := s.try(agent.Input{Prompt: "Hi", Conversation: c.conversation}); (err == nil) != c.waits {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestRefusedSignaturesAreDropped(t *testing.T) {
	t.Parallel()
	s := setup(t, signed(calls(call("pay_refund", "")), "old"), fails(agent.ReasoningRejected), signed(calls(call("pay_refund", "")), "new"), says("done"))
	s.run(agent.Input{})
	if first, retry, last := signatures(s.requests[1]), signatures(s.requests[2]), signatures(s.requests[3]); first != "old old" || retry != "" || last != "new new" {
		t.Errorf("sent %q, then %q, then %q", first, retry, last)
	}
}

func TestResultCountsCachedAndReasoningTokens(t *testing.T) {
	t.Parallel()
	first, second := calls(call("pay_refund", "")), says("done")
	first.resp.Usage.ReasoningTokens, second.resp.Usage.ReasoningTokens, second.resp.Usage.CachedTokens = 3, 4, 90
	want := agent.Usage{InputTokens: 200, OutputTokens: 20, CachedTokens: 90, ReasoningTokens: 7}
	if out := setup(t, first, second).run(agent.Input{}); out.Usage != want {
		t.Errorf("%+v", out.Usage)
	}
}
