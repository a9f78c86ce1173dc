//go:build release && !race

package console_test

import (
	"strings"
	"testing"

	"github.com/go-rod/rod"

	"github.com/leasehold/leasehold/internal/testutil/runtest"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

func checkAgentPages(t *testing.T, b *rod.Browser) {
	s, src := setup(t), axe(t)
	p := s.open(t, b, "ada", "/operations/"+string(runtest.Refund(t, s.Scene, 1)))
	p.checkViews(src, "approval-agent")
	p.quiet()

	s = setup(t)
	runtest.StartHeldChat(t, s.Scene, agent.Tool{}, "pay")
	p = s.open(t, b, "ada", "/runs/agent")
	p.typeIn("#message-text", "Stop, do not pay")
	p.submit("#message button.main")
	p.says("Unread messages")
	p.checkViews(src, "conversation-unread")
	p.quiet()

	s = setup(t)
	run := runtest.Agent(t, s.Scene)
	runtest.Await(t, s.Scene, runtest.Start(t, s.Scene, asks[refundAnswer]()), "waiting for signal")
	s.hideFields()
	p = s.open(t, b, "ada", "/inbox")
	p.eval(`document.querySelectorAll('#questions td > div > details').forEach(d => { d.open = true }); true`)
	p.checkViews(src, "inbox-questions")
	p.typeIn(`form[action$="/reveal"] [name=reason]`, "on call")
	p.submit(`form[action$="/reveal"] button`)
	p.says("Anything else?")
	p.checkViews(src, "question-revealed")
	p.typeIn("[name=answer-0]", "The Visa please")
	p.typeIn(".answer [name=reason]", "asked the customer")
	p.submit(".answer button")
	p.says("Signal sent")
	if got := s.Text(`SELECT data::text FROM leasehold.run_events WHERE run_id = $1`, run.String()); got != `{"answer": "The Visa please"}` {
		t.Errorf("the signal has %s", got)
	}
	p.quiet()
}

func converseInBrowser(t *testing.T, b *rod.Browser) {
	s := setup(t)
	chat := runtest.StartChat(t, s.Scene, agent.Tool{})
	chat.Say(agent.UserMessage{Text: "Where is order 4711?"})
	p := s.open(t, b, "ada", "/runs/agent")
	shows := func(css, text string) {
		t.Helper()
		s.Until(css+" with "+text, func() bool {
			return p.eval(`String(!document.querySelector('`+css+`').hidden && document.querySelector('`+css+`').textContent.includes('`+text+`'))`) == "true"
		})
	}
	p.typeIn("#message-text", "stream me the details")
	p.submit("#message button.main")
	chat.Write("It left the <b>warehouse")
	shows("#draft", "the <b>warehouse")
	chat.Write("\u202e on Monday.")
	shows("#draft", `warehouse\\u202e on Monday.`)
	shows("#transcript", "stream me the details")
	p.checkViews(axe(t), "conversation")
	p.typeIn("#message-text", "Thanks")
	chat.Finish(nil)
	shows("#transcript", "on Monday.")
	s.Until("the end of the draft", func() bool { return p.eval(`String(document.querySelector('#draft').hidden)`) == "true" })
	p.submit("#message button[name=end]")
	shows("#transcript", "Echo: Thanks")
	shows("#run-head", "succeeded")
	p.quiet()
}

func followFramework(t *testing.T, b *rod.Browser) {
	s := setup(t)
	pause := make(chan struct{})
	runtest.Framework(t, s.Scene, agent.Tool{}, pause)
	p := s.open(t, b, "ada", "/runs/framework")
	shows := func(text string) {
		t.Helper()
		s.Until(text, func() bool { return strings.Contains(p.eval(`document.body.innerText`), text) })
	}
	shows("I will")
	close(pause)
	second := s.makeFrameworkCalls()
	shows("Turn 1")
	shows("not sent yet")
	p.checkViews(axe(t), "framework")
	p.quiet()
	p = s.open(t, b, "ada", "/operations/"+string(second))
	p.checkViews(axe(t), "framework-operation")
	p.quiet()
}
