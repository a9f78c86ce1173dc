package apphost_test

import (
	"fmt"
	"testing"
)

// turn is the script of request n on the model URL "chat", which offers the tool "login", and of its reply.
func turn(n int) string {
	return turnRequest(n, false) + fmt.Sprintf("\n"+`< {"op":"reply","ref":%d,"value":"~Hello"}`, n)
}

func turnRequest(n int, unread bool) string {
	const model = `{"model":"main","api":"chat","body":{"messages":[{"role":"user","content":"Hi"}]},"functions":{"login":"login"}}`
	return fmt.Sprintf(`> {"op":"model","ref":%d,"id":"chat.%[1]d","name":"chat","alone":true,"unread":%t,"model":%s}`, n, unread, model)
}

func TestRepeatedModelRequestStartsAReplay(t *testing.T) {
	s := setup(t)
	s.execution().play(turn(1)).play(turnRequest(2, true)).play(`< closed`)
	// This execution has written nothing, so the same request is a new turn.
	s.execution().play(turn(1)).play(turnRequest(2, true)).play(`< {"op":"reply","ref":2,"value":"~Hello"}`)
}

func TestRestartReplaysOnceAndThenBlocksTheRun(t *testing.T) {
	const restart = `
		> {"op":"restart","ref":1,"misuse":{"reason":"the client hangs up"}}
		< closed`
	s := setup(t)
	s.execution().play(turn(1)).play(restart)
	replay := s.execution()
	if s.hasRecord("the client hangs up") {
		t.Error("the first restart has blocked the run")
	}
	replay.play(turn(1)).play(restart)
	s.awaitBlocked("the client hangs up")
}

func TestCallThatOvertakesARecordedReplyIsNotMade(t *testing.T) {
	s := setup(t)
	s.execution().play(turn(1)).play(turn(2)).replay().play(turn(1)).play(`
		> {"op":"call","ref":10,"name":"pay","value":{},"for_model":true,"alone":true}
		< {"op":"reply","ref":10,"value":"Error: the call was not executed"}
		> {"op":"call","ref":11,"name":"pay","value":{},"alone":true}
		< closed`)
	s.awaitBlocked("the call of pay comes before a recorded reply")
	s.wantCalls()
}

func TestModelRequestThatSkipsARecordedCallBlocksTheRun(t *testing.T) {
	s := setup(t)
	app := s.execution().play(turn(1)).play(`> {"op":"call","ref":10,"name":"pay","value":{},"for_model":true}`)
	s.succeed("pay", `{}`)
	app.play(`< {"op":"reply","ref":10}`).replay().play(turn(1)).play(turnRequest(2, false)).play(`< closed`)
	s.awaitBlocked("the framework has skipped the recorded call pay:")
}

func TestExceptionLosesItsTextIfAModelWasOfferedAProtectedTool(t *testing.T) {
	s := setup(t)
	s.execution().play(turn(1)).play(`
		> {"op":"raise","raised":{"type":"ValueError","message":"hunter2","traceback":"hunter2","permanent":true}}`)
	s.awaitRun(`{"status":"failed","failure":{"error":"~ValueError: its text is not stored","traceback":null}}`)
}

func TestRestartCommitsOnlyTheModelRequest(t *testing.T) {
	s := setup(t)
	// The function keeps the worker busy until the three messages behind it have arrived.
	s.execution().play(`
		> {"op":"do","ref":10,"id":"a","alone":true}
		< {"op":"execute","ref":10}
		> {"op":"call","ref":11,"id":"fallback","name":"pay","value":{}}
	`).play(turnRequest(1, false)).play(`
		> {"op":"restart","ref":1}
		> {"op":"result","ref":10}
		< {"op":"reply","ref":10}
		< {"op":"reply","ref":1,"value":"~Hello"}
		< closed`)
	s.wantCalls()
}
