package agent_test

import (
	"context"
	"encoding/json"
	"errors"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

var shopTools = []string{"get", "pay", "mail", "broken", agent.AskUser}

// setupShop adds tools that take a minute. "get" only reads, and "broken" rejects each call.
func setupShop(t *testing.T, script ...outcome) *scene {
	t.Helper()
	s := setup(t, script...)
	s.Context = context.WithValue(s.Context, stepctx.ReadOnlyKey{}, stepctx.ReadOnlyCheck(func(tool string) bool { return tool == "get" }))
	for _, tool := range shopTools[:4] {
		s.tools[tool] = agent.Tool{}
		workflowtest.Stub(s.Env, tool, func(request json.RawMessage) (string, error) {
			if tool == "broken" || string(request) == `{"fail":true}` {
				return "", errors.New("declined")
			}
			return "ok", nil
		})
		s.Delay(tool, time.Minute)
	}
	return s
}

func TestOrderOfTheCallsOfOneReply(t *testing.T) {
	t.Parallel()
	const unsent = "an earlier call of this reply did not succeed"
	var (
		get   = call("get", `{}`)
		other = call("get", `{"n":2}`)
		pay   = call("pay", `{}`)
		mail  = call("mail", `{}`)
	)
	for name, c := range map[string]struct {
		reply    outcome
		parallel bool
		minutes  time.Duration
		want     []string
	}{
		"writes in turn":       {reply: calls(pay, mail), minutes: 2, want: []string{"ok", "ok"}},
		"reads overlap":        {reply: calls(get, other, pay), minutes: 2, want: []string{"ok", "ok", "ok"}},
		"read follows a write": {reply: calls(get, pay, other), minutes: 3, want: []string{"ok", "ok", "ok"}},
		"failed write":         {reply: calls(call("broken", `{}`), mail, get), minutes: 1, want: []string{"declined", unsent, unsent}},
		"malformed write":      {reply: calls(call("pay", `{`), mail), want: []string{"not valid", unsent}},
		"failed read":          {reply: calls(call("get", `{"fail":true}`), mail), minutes: 2, want: []string{"declined", "ok"}},
		"listed twice":         {reply: calls(pay, pay, mail), minutes: 2, want: []string{"ok", "identical", "ok"}},
		"already done":         {reply: calls(pay, call("pay", `{ }`), mail), minutes: 2, want: []string{"ok", "already done", "ok"}},
		"parallel_writes":      {reply: calls(call("broken", `{}`), mail), parallel: true, minutes: 1, want: []string{"declined", "ok"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := setupShop(t, c.reply, says("done"))
			s.OnceWithin("pay", "", time.Hour)
			s.run(agent.Input{Tools: shopTools, ParallelWrites: c.parallel})
			s.expectResults(c.want...)
			if s.Elapsed() != c.minutes*time.Minute {
				t.Errorf("the calls took %s", s.Elapsed())
			}
		})
	}
}

func TestConsecutiveSubAgentsOverlap(t *testing.T) {
	t.Parallel()
	s := setupShop(t)
	s.respond = func(req agent.Request) outcome {
		switch {
		case len(req.Messages) > 1:
			return says("done")
		case len(req.Tools) == 1:
			return calls(call("pay", `{}`))
		}
		return calls(call("clerk", `{"prompt":"a"}`), call("clerk", `{"prompt":"b"}`), call("mail", `{}`))
	}
	s.run(agent.Input{Tools: shopTools, Agents: map[string]agent.Input{"clerk": {Tools: []string{"pay"}}}})
	if s.Elapsed() != 2*time.Minute || len(s.Calls()) != 3 || s.Calls()[2].Tool != "mail" {
		t.Errorf("%s after %s", s.Calls(), s.Elapsed())
	}
}

func TestRetryLeavesAFailedSubAgentAndTheWriteBehindItToTheModel(t *testing.T) {
	t.Parallel()
	s := setupShop(t, calls(call("clerk", `{"prompt":"Pay"}`), call("mail", `{}`)))
	if _, err := s.try(agent.Input{Tools: shopTools, Agents: map[string]agent.Input{"clerk": {}}}); err == nil || len(s.Calls()) != 0 {
		t.Fatal(err, s.Calls())
	}
	s.respond = func(agent.Request) outcome { return says("done") }
	if _, err := workflowtest.Retry[agent.Output](s.Env); err != nil || len(s.Calls()) != 0 {
		t.Fatal(err, s.Calls())
	}
	s.expectResults("did not finish", "did not succeed")
}
