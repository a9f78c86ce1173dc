//go:build ci

package console_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/runtest"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

func TestTranscriptShowsEachTurnEscaped(t *testing.T) {
	t.Parallel()
	s := setup(t)
	page := s.send("ada", "/runs/"+runtest.Agent(t, s.Scene).String(), "", nil).body
	_, rest, _ := strings.Cut(page, `id="transcript"`)
	rest, _, _ = strings.Cut(rest, "</section>")
	for _, want := range []string{
		"Refund order 4711", "Turn 1", "120 tokens in, 15 out", "I will refund it. &lt;script&gt;", ">pay</a>", "succeeded", "there is no tool named",
		"Turn 2", "ask_user", "waiting",
	} {
		var found bool
		if _, rest, found = strings.Cut(rest, want); !found {
			t.Fatalf("no %q in order:\n%s", want, page)
		}
	}
	if strings.Contains(page, "<script>alert") {
		t.Errorf("the model's markup is not escaped:\n%s", page)
	}
}

func TestInboxShowsTheArgumentsToApprove(t *testing.T) {
	t.Parallel()
	s := setup(t)
	s.Plan("unconfigured", wire, `{"iban":"DE02","order":"<b>4711"}`)
	if page := s.send("ada", "/inbox", "", nil).body; !strings.Contains(page, "&lt;b&gt;4711") {
		t.Errorf("no arguments in:\n%s", page)
	}
}

func TestApprovalShowsThePromptAndTheLastTurns(t *testing.T) {
	t.Parallel()
	s := setup(t)
	path := "/operations/" + string(runtest.Refund(t, s.Scene, 3))
	s.expect("vera", path, "You handle refunds", "I was charged twice", "page 2 of", "ch_77", "page 3 of", "one is a duplicate",
		"refund the second charge", "Request", "4900", "!page 1 of")
	s.hideFields()
	s.expect("ada", path, "Prompt and reasoning User (hidden)", "Reasoning: (hidden)", "!You handle", "!charged twice", "!duplicate", "!second charge")
}

func TestConversationPageTakesAndShowsMessages(t *testing.T) {
	t.Parallel()
	s := setup(t)
	chat := runtest.StartChat(t, s.Scene, agent.Tool{})
	page := "/runs/" + chat.RunID.String()
	s.expect("vera", page, "waiting for a message", "!End conversation")
	if got := s.send("ada", page+"/message", "reason=r&text=+", nil); !strings.Contains(got.body, "The message is empty") {
		t.Errorf("an empty message: %s", got.text())
	}
	for range 2 {
		s.send("ada", page+"/message", "reason=r&key=k&text=Hello", nil)
	}
	for range 50 {
		chat.Say(agent.UserMessage{Text: "more"})
	}
	s.Until("the last answer", func() bool {
		return s.Text(`SELECT count(*)::text FROM leasehold.run_journal WHERE step_id = 'turn-51.reply'`) == "1"
	})
	s.expect("ada", page, "sent by ada", "Hello", "120 tokens in (100 cached), 15 out (5 reasoning)", "They want an answer.", "Echo: Hello",
		"continues in the next run", "bytes of history", "!exchanges", "!End conversation")
	s.expect("ada", "/runs/agent", "earlier run", "Turn 51", "End conversation", "bytes of history", "!Hello")
	s.rewrite(`UPDATE leasehold.agent_tasks SET hidden_purged = true`)
	s.expect("ada", "/runs/agent", "sent by ann", "(hidden)", "End conversation", "!more")

	// Signals that nothing receives fill the first page.
	s.Exec(`INSERT INTO leasehold.run_events (run_id, task_id, name, data, created_at)
	  SELECT active_run_id, task_id, 's' || n, 'null', now() FROM leasehold.agent_tasks, generate_series(1, 200) n`)
	s.expect("ada", "/runs/agent", "Earlier turns are on the first page", "!Later turns")
	s.expect("ada", "/runs/agent?after=0", "Turn 51", "Later turns")
}

func TestApprovalInAConversationShowsTheMessagesOfItsLastTurns(t *testing.T) {
	t.Parallel()
	s := setup(t)
	chat := runtest.StartChat(t, s.Scene, agent.Tool{})
	for _, text := range []string{"oldest", "second", "third", "pay"} {
		chat.Say(agent.UserMessage{Text: text})
	}
	const held = `SELECT min(operation_id) FROM leasehold.tool_operations`
	s.Until("the approval", func() bool { return s.Text(held) != "null" })
	s.expect("vera", "/operations/"+s.Text(held), "sent by ann second Turn 2", "sent by ann pay Turn 4", "!oldest")
}
