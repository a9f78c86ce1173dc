package apphost_test

import (
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
)

const (
	payDeposit = `> {"op":"call","ref":20,"name":"pay","value":{"a":1},"alone":true}`
	payBalance = `> {"op":"call","ref":21,"name":"pay","value":{"a":1,"b":2},"alone":true}`
	// pause is a wait that ends at once.
	pause = `
		> {"op":"sleep","ref":22,"id":"pause","ms":0,"alone":true}
		< {"op":"reply","ref":22}`
)

// paidDeposit returns an execution that has made the call payDeposit.
func (s *scene) paidDeposit() *peer {
	s.t.Helper()
	app := s.execution().play(payDeposit)
	s.succeed("pay", `"deposit"`)
	return app.play(`< {"op":"reply","ref":20}`)
}

// continued lets the run continue once it is blocked for a reason, and returns its next execution.
func (s *scene) continued(reason string) *peer {
	s.t.Helper()
	s.awaitBlocked(reason)
	var seen protocol.Mismatch
	s.Until("the block", func() bool {
		run, err := s.Operator.GetRun(s.t.Context(), s.runID)
		must(s.t, err)
		if run.Blocked != nil {
			seen = *run.Blocked
		}
		return run.Blocked != nil
	})
	must(s.t, s.Operator.ContinueRun(s.t.Context(), s.runID, seen, operator))
	// An execution that began before the permission does not have it.
	return s.execution().replay()
}

func TestRemovedCallDoesNotAnswerACallAfterAWait(t *testing.T) {
	s := setup(t)
	s.paidDeposit().play(pause).replay().play(pause).play(payBalance).play(`< closed`)
	app := s.continued("a recorded call was skipped").play(pause).play(payBalance)
	s.succeed("pay", `"balance"`)
	app.play(`< {"op":"reply","ref":21,"value":"balance"}`)
}

// The operator's permission covers one cause, so the first cause must be the one that each replay finds.
func TestBlockAfterANewSignalHasTheCauseOfItsReplay(t *testing.T) {
	const (
		request  = `> {"op":"signal","ref":1,"id":"go","name":"go","alone":true}`
		validate = `
			< {"op":"validate","ref":1}
			> {"op":"result","ref":1}`
		reply = `
			< {"op":"reply","ref":1}`
		wait = request + reply
	)
	s := setup(t)
	app := s.paidDeposit()
	s.signal("go", `7`)
	app.replay().play(request + validate + reply).play(payBalance).play(`< closed`)
	s.execution().play(wait).play(payBalance).play(`< closed`)
	app = s.continued("a recorded call was skipped").play(wait).play(payBalance)
	s.succeed("pay", `"balance"`)
	app.play(`< {"op":"reply","ref":21,"value":"balance"}`)
	if s.hasRecord("the request changed") {
		t.Error("the run was first blocked for another cause")
	}
}

func TestExcusedCallsAreNotSentAgain(t *testing.T) {
	const newCall = `> {"op":"call","ref":1,"name":"refund","value":{},"alone":true}`
	s := setup(t)
	app := s.paidDeposit().play(payBalance)
	s.succeed("pay", `"balance"`)
	app.play(`< {"op":"reply","ref":21}`).replay().play(newCall).play(`< closed`)
	app = s.continued("a recorded call was skipped").play(newCall)
	s.succeed("refund", `{}`)
	app.play(`< {"op":"reply","ref":1}`).replay().play(newCall).play(`< {"op":"reply","ref":1}`).
		play(payDeposit).play(`< {"op":"reply","ref":20,"id":"pay:015abd7f5c:1","value":"deposit"}`).
		play(payBalance).play(`< {"op":"reply","ref":21,"value":"balance"}`)
}

func TestDroppedModelRequestDeclinesNoCallAfterAWait(t *testing.T) {
	s := setup(t)
	app := s.execution().play(turn(1)).play(turn(2)).play(pause).replay().play(turn(1)).play(pause).
		play(`> {"op":"call","ref":10,"name":"pay","value":{},"for_model":true,"alone":true}`)
	s.succeed("pay", `"paid"`)
	app.play(`< {"op":"reply","ref":10,"value":"~paid"}`)
}

func TestCallBeforeAModelURLIsNotTheFrameworks(t *testing.T) {
	s := setup(t)
	s.paidDeposit().play(pause).replay().play(pause).play(turn(1)).play(`> {"op":"return"}`)
	s.awaitBlocked("a recorded call was skipped")
}

func TestChangedCallStaysPairedBehindANewDo(t *testing.T) {
	s := setup(t)
	s.paidDeposit().replay().play(`
		> {"op":"do","ref":1,"id":"tax","alone":true}
		< {"op":"execute","ref":1}
		> {"op":"result","ref":1,"value":2}
		< {"op":"reply","ref":1}
	`).replay().play(`
		> {"op":"do","ref":1,"id":"tax","alone":true}
		< {"op":"reply","ref":1,"value":2}
	`).play(payBalance).play(`< closed`)
	s.awaitRecord(`"the request changed".*"fields": ?\["/b"\]`)
}

func TestPermissionForANewCallDoesNotCoverAChangedOne(t *testing.T) {
	const newCall = `> {"op":"call","ref":1,"name":"refund","value":{},"alone":true}`
	s := setup(t)
	s.paidDeposit().replay().play(newCall).play(`< closed`)
	app := s.continued("a recorded call was skipped").play(newCall)
	s.succeed("refund", `{}`)
	app.play(`< {"op":"reply","ref":1}`).replay().play(newCall).play(`< {"op":"reply","ref":1}`).play(payBalance).play(`< closed`)
	s.continued("the request changed").play(newCall).play(`< {"op":"reply","ref":1}`).
		play(payBalance).play(`< {"op":"reply","ref":21,"value":"deposit"}`)
}

func TestDroppedModelRequestBlocksIfARecordedCallWasDeclined(t *testing.T) {
	const call = `> {"op":"call","ref":10,"name":"pay","value":{},"for_model":true,"alone":true}`
	const declined = `< {"op":"reply","ref":10,"value":"Error: the call was not executed"}`
	const paid = `< {"op":"reply","ref":10,"value":"~paid"}`
	s := setup(t)
	app := s.execution().play(turn(1)).play(turn(2)).play(call)
	s.succeed("pay", `"paid"`)
	// A framework that goes on to the recorded reply is not blocked.
	app = app.play(paid).play(pause).replay().play(turn(1)).play(call).play(declined).play(turn(2)).play(call).play(paid).play(pause)
	app.replay().play(turn(1)).play(call).play(declined).play(`
		> {"op":"sleep","ref":22,"id":"pause","ms":0,"alone":true}
		< closed`)
	s.awaitBlocked("lacks a model request")
}

// The inserted fee takes the place of the recorded deposit, so the changed deposit looks like a new call.
func TestBlockShowsAnEffectThatAnInsertedCallHasTaken(t *testing.T) {
	const payFee = `> {"op":"call","ref":1,"name":"pay","value":{"fee":5},"alone":true}`
	s := setup(t)
	app := s.paidDeposit().play(`> {"op":"call","ref":2,"name":"refund","value":{},"alone":true}`)
	s.succeed("refund", `{}`)
	app.play(`< {"op":"reply","ref":2}`).replay().play(payFee).play(`< closed`)
	s.continued("the request changed").play(payFee).play(`< {"op":"reply","ref":1}`).play(payBalance).play(`< closed`)
	s.awaitBlocked("a recorded call was skipped")
	shown := s.Text(`SELECT jsonb_path_query_array(payload, '$.blocked_detail.skips[*].tool')::text FROM leasehold.run_journal
		WHERE payload ? 'blocked' ORDER BY revision DESC LIMIT 1`)
	if shown != `["pay", "refund"]` {
		t.Errorf("the block shows the effects of %s", shown)
	}
}
