package apphost_test

import (
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

const (
	firstPay = "pay:015abd7f5c:1"
	startPay = `> {"op":"call","ref":1,"name":"pay","value":{"a":1},"start":true,"alone":true,"undo":{"tool":"refund","request":{}}}
		< {"op":"reply","ref":1}`
	payAgain = `> {"op":"call","ref":9,"name":"pay","value":{"a":1},"alone":true}`

	// These scripts are the ways to stop waiting for the first call.
	expire = `> {"op":"timeout","ref":2,"id":"limit","ms":1,"alone":true}
		< {"op":"reply","ref":2}
	`
	getTimesOut = expire + `> {"op":"get","ref":3,"id":"` + firstPay + `","timeout":"limit","alone":true}
		< {"op":"reply","ref":3,"error":{"kind":"timeout"}}`
	raceTimesOut = expire + `> {"op":"first","ref":3,"id":"race","futures":["` + firstPay + `"],"timeout":"limit","alone":true}
		< {"op":"reply","ref":3,"error":{"kind":"timeout"}}`
	sleepWins = `> {"op":"sleep","ref":2,"id":"limit","ms":1,"start":true,"alone":true}
		< {"op":"reply","ref":2}
		> {"op":"first","ref":3,"id":"race","futures":["` + firstPay + `","limit"],"alone":true}
		< {"op":"reply","ref":3,"value":"limit"}`
)

// giveUpOnSentCall starts a call of "pay", claims it, and plays a script.
func (s *scene) giveUpOnSentCall(script string) (*peer, store.ClaimedOperation) {
	s.t.Helper()
	app := s.execution().play(startPay)
	claim := s.claim("pay")
	return app.play(script), claim
}

func (p *peer) wantRepeatBlocked() {
	s := p.scene
	s.t.Helper()
	p.play(`
		> {"op":"call","ref":9,"name":"pay","value":{"a":1},"start":true,"alone":true}
		< closed`)
	s.awaitBlocked("may_take_effect")
	s.wantCalls(firstPay)
}

func TestRepeatOfATimedOutCallBlocksTheRun(t *testing.T) {
	t.Parallel()
	for name, script := range map[string]string{"get": getTimesOut, "first": raceTimesOut, "sleep": sleepWins} {
		t.Run("open after "+name, func(t *testing.T) {
			app, _ := setup(t).giveUpOnSentCall(script)
			app.wantRepeatBlocked()
		})
	}
	t.Run("past its own timeout", func(t *testing.T) {
		app, _ := setup(t).giveUpOnSentCall(getTimesOut)
		app.play(`> {"op":"call","ref":9,"name":"pay","value":{"a":1},"timeout":"limit","alone":true}`).play(`< closed`)
		app.scene.awaitBlocked("may_take_effect")
	})
	t.Run("succeeded before a replay", func(t *testing.T) {
		const goOn = `> {"op":"now","ref":4,"id":"now","alone":true}
			< {"op":"reply","ref":4}`
		s := setup(t)
		app, claim := s.giveUpOnSentCall(getTimesOut)
		s.end(claim, protocol.OperationSucceeded, `{}`)
		app.play(goOn).replay().play(startPay).play(getTimesOut).play(goOn).wantRepeatBlocked()
	})
}

func TestOtherCallsAfterATimeoutAreSent(t *testing.T) {
	s := setup(t)
	app, _ := s.giveUpOnSentCall(getTimesOut)
	for _, call := range []string{`"id":"second","value":{"a":1}`, `"value":{"a":2}`, `"for_model":true,"value":{"a":1}`} {
		app.play(`> {"op":"call","ref":9,"name":"pay",` + call + `}`)
		s.succeed("pay", `{}`)
		app.play(`< {"op":"reply","ref":9}`)
	}
}

func TestTimedOutCallMayBeRepeated(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]func(*testing.T) *peer{
		"if it was never sent": func(t *testing.T) *peer {
			t.Helper()
			return setup(t).execution().play(startPay).play(getTimesOut)
		},
		"if it was rejected since": func(t *testing.T) *peer {
			t.Helper()
			app, claim := setup(t).giveUpOnSentCall(getTimesOut)
			app.scene.end(claim, protocol.OperationFailedFinal, `{}`)
			return app
		},
		"once the code has read it": func(t *testing.T) *peer {
			t.Helper()
			app, claim := setup(t).giveUpOnSentCall(sleepWins)
			app.scene.end(claim, protocol.OperationSucceeded, `{}`)
			return app.play(`> {"op":"get","ref":4,"id":"` + firstPay + `"}`).play(`< {"op":"reply","ref":4}`)
		},
		"once it is undone": func(t *testing.T) *peer {
			t.Helper()
			app, claim := setup(t).giveUpOnSentCall(getTimesOut)
			app.scene.end(claim, protocol.OperationSucceeded, `{}`)
			app.play(`> {"op":"compensate","ref":4,"id":"` + firstPay + `"}`)
			app.scene.succeed("refund", `{}`)
			return app.play(`< {"op":"reply","ref":4}`)
		},
		"if it only reads": func(t *testing.T) *peer {
			t.Helper()
			app, _ := setup(t, func(s *settings) {
				read := s.worker.Tools["pay"]
				read.ReadOnly = true
				s.worker.Tools["pay"] = read
			}).giveUpOnSentCall(getTimesOut)
			return app
		},
	} {
		t.Run(name, func(t *testing.T) { prepare(t).play(payAgain).scene.succeed("pay", `{}`) })
	}
}

// An older journal may have the repeat. Here for_model lets it through.
func TestRecordedRepeatOfATimedOutCallReplays(t *testing.T) {
	s := setup(t)
	app, _ := s.giveUpOnSentCall(getTimesOut)
	app.play(`> {"op":"call","ref":9,"name":"pay","value":{"a":1},"for_model":true}`)
	s.succeed("pay", `"second"`)
	app.play(`< {"op":"reply","ref":9}`).replay().play(startPay).play(getTimesOut).play(payAgain).play(`< {"op":"reply","value":"second"}`)
}

func TestRepeatOfATimedOutCallIsLeftToOnceWithin(t *testing.T) {
	s := setup(t, func(s *settings) { s.worker.Tools["pay"] = s.worker.Tools["once"] })
	app, claim := s.giveUpOnSentCall(getTimesOut)
	s.end(claim, protocol.OperationSucceeded, `{}`)
	app.play(payAgain).play(`< {"op":"reply","ref":9,"error":{"kind":"repeat"}}`)
}
