package agent_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

// answeredAt is when the operator of these tests lets the run go on. No backoff is that long.
const answeredAt = 24 * time.Hour

func TestSafetyStopIsFollowedByNoRequestUntilAnOperatorAnswers(t *testing.T) {
	t.Parallel()
	var (
		stop   = fails(agent.SafetyStop)
		no     = fails(agent.Rejected)
		ok     = says("done")
		refund = signed(calls(call("pay_refund", `{}`)), "main")
	)
	for name, c := range map[string]struct {
		in agent.Input
		// before answers the requests that precede the operator's answer, minimal ones too.
		before []outcome
	}{
		"first request":   {agent.Input{}, []outcome{refund, stop}},
		"minimal request": {agent.Input{}, []outcome{refund, no, stop}},
		"trial":           {agent.Input{}, []outcome{refund, no, ok, no, stop}},
		"last check":      {agent.Input{}, []outcome{no, ok, no, stop}},
		"compaction":      {agent.Input{}, []outcome{refund, refund, fails(agent.ContextFull), ok, stop}},
		"interrupt":       {agent.Input{Conversation: true, Prompt: "Refund"}, []outcome{refund, stop}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := setup(t)
			s.fallback = setup(t, ok)
			left := slices.Clone(c.before)
			s.minimal = func() outcome {
				if len(left) == 0 {
					if s.Elapsed() < answeredAt {
						t.Error("a request followed the stop")
					}
					return ok
				}
				next := left[0]
				left = left[1:]
				return next
			}
			s.respond = func(agent.Request) outcome { return s.minimal() }
			workflowtest.Send(s.Env, time.Hour, agent.RaiseLimits, agent.Limits{MaxTurns: 100})
			if c.in.Conversation {
				workflowtest.Send(s.Env, time.Hour, agent.NextMessage, agent.UserMessage{Text: "Go on", Interrupt: true, End: true})
			}
			workflowtest.Send(s.Env, answeredAt, agent.RetryModel, struct{}{})
			out := s.run(c.in)
			if string(out.Answer) != `"done"` || len(left) > 0 || len(s.fallback.requests) > 0 || s.Elapsed() < answeredAt {
				t.Errorf("%s after %s, with %d responses unused and %d fallback requests", out.Answer, s.Elapsed(), len(left), len(s.fallback.requests))
			}
		})
	}
}

func TestCompleteNeedsOneAnswerForEachSafetyStop(t *testing.T) {
	t.Parallel()
	s := setup(t, fails(agent.SafetyStop), fails(agent.SafetyStop), says("done"))
	workflowtest.Send(s.Env, time.Hour, agent.RetryModel, struct{}{})
	workflowtest.Send(s.Env, answeredAt, agent.RetryModel, struct{}{})
	answer, err := s.runGo(func(ctx context.Context, run *workflow.Run) (string, error) {
		resp, err := agent.Complete(ctx, run, "ask", "main", hello())
		return resp.Message.Content, err
	})
	if answer != "done" || err != nil || s.Elapsed() < answeredAt {
		t.Errorf("%q, %v after %s", answer, err, s.Elapsed())
	}
}
