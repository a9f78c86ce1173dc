package apphost_test

import (
	"fmt"
	"strings"
	"testing"
)

// reacts is the script of a pause in which the code does nothing.
const reacts = `
	< {"op":"react"}
	> {"op":"result","ref":0}`

func askModel(ref int) string {
	return fmt.Sprintf(`> {"op":"model","ref":%d,"id":"m%[1]d.1","name":"m%[1]d",`, ref) +
		`"model":{"model":"main","api":"chat","body":{"messages":[{"role":"user","content":"Hi"}]}}}`
}

func TestCallWaitsForAnEarlierStepAndCanBeWithdrawnInThePause(t *testing.T) {
	s := setup(t)
	s.pausing().play(`
		> {"op":"do","ref":1,"id":"guard"}
		< {"op":"execute","ref":1}
	`).play(askModel(2)).play(`
		< {"op":"reply","ref":2,"value":"~Hello"}
		> {"op":"do","ref":3,"id":"other","group":"other"}
		> {"op":"call","ref":4,"name":"pay","value":{},"start":true}
		> {"op":"do","ref":5,"id":"behind","group":"behind"}` + reacts + `
		< {"op":"execute","ref":3}
		> {"op":"withdraw","ref":3}
		< {"op":"stop","ref":3}
		> {"op":"result","ref":1}
		< {"op":"reply","ref":1,"pauses":true}
		> {"op":"withdraw","ref":4}` + reacts + `
		< {"op":"execute","ref":5}`)
	s.wantCalls()
}

func TestReplyThatCallsAToolFollowsTheStepsBesideIt(t *testing.T) {
	s := setup(t)
	offersPay := strings.Replace(askModel(2), `"body":{`, `"functions":{"pay":"pay"},"body":{"tools":[{"type":"function","function":{"name":"pay"}}],`, 1)
	app := s.pausing().play(`
		> {"op":"do","ref":1,"id":"guard"}
		< {"op":"execute","ref":1}
	`).play(offersPay)
	for ref := 3; ref < 8; ref++ { // the model answers request 2 meanwhile
		app.play(askModel(ref)).play(fmt.Sprintf(`< {"op":"reply","ref":%d}`, ref) + reacts)
	}
	app.play(`
		> {"op":"result","ref":1}
		< {"op":"reply","ref":1}` + reacts + `
		< {"op":"reply","ref":2,"value":"~pay"}`)
}

func TestOverlappingStepsReplayInOrderOfCompletion(t *testing.T) {
	s := setup(t)
	s.pausing().play(`
		> {"op":"do","ref":1,"id":"a","group":"a"}
		< {"op":"execute","ref":1}
		> {"op":"do","ref":2,"id":"b","group":"a"}
		< {"op":"execute","ref":2}
		> {"op":"result","ref":2,"value":"B"}
		< {"op":"reply","ref":2}
		< {"op":"react"}
		> {"op":"result","ref":1,"value":"A"}
		> {"op":"shutdown"}`)
	s.pausing().play(`
		> {"op":"do","ref":1,"id":"a","group":"a"}
		> {"op":"do","ref":2,"id":"b","group":"a"}
		< {"op":"reply","ref":2,"value":"B"}` + reacts + `
		< {"op":"reply","ref":1,"value":"A"}`)
}

func TestWithdrawnFunctionIsStoppedAndNotJournaled(t *testing.T) {
	s := setup(t)
	s.pausing().play(`
		> {"op":"do","ref":1,"id":"a"}
		< {"op":"execute","ref":1}
		> {"op":"withdraw","ref":1}
		< {"op":"stop","ref":1}
		> {"op":"result","ref":1,"value":"late"}
		> {"op":"return"}
		< closed`)
	s.awaitRun(`{"status":"succeeded"}`)
	if s.hasRecord("late") {
		t.Error("the journal has the result")
	}
}

func TestMoreModelRequestsThanMayOverlapAreAllServed(t *testing.T) {
	const requests = 40
	s := setup(t)
	app := s.pausing()
	for ref := range requests {
		app.play(askModel(ref + 1))
	}
	app.play(strings.Repeat("\n"+`< {"op":"reply","value":"~Hello"}`+reacts, requests)).play(`> {"op":"return"}`)
	s.awaitRun(`{"status":"succeeded"}`)
}

func TestTimeoutThatAnOlderJournalHasPassedDoesNotRaise(t *testing.T) {
	const timesOut = `
		> {"op":"timeout","ref":1,"id":"limit-%d","ms":50,"alone":true}
		< {"op":"reply","ref":1}
		> {"op":"call","ref":2,"name":"pay","value":{},"approval":true,"for_model":true,"timeout":"limit-%[1]d","alone":true}
		< {"op":"reply","ref":2,"value":"~not executed","timed_out":%s}
		> {"op":"now","ref":3,"id":"after-%[1]d","alone":true}
		< {"op":"reply","ref":3}`
	const shutdown = `> {"op":"shutdown"}`
	s := setup(t)
	// Like a model's call in an older journal, a plain call leaves no patch marker after its timeout.
	s.execution().play(`
		> {"op":"timeout","ref":1,"id":"limit-1","ms":50,"alone":true}
		< {"op":"reply","ref":1}
		> {"op":"call","ref":2,"name":"pay","value":{},"approval":true,"timeout":"limit-1","alone":true}
		< {"op":"reply","ref":2,"error":{"kind":"timeout"}}
		> {"op":"now","ref":3,"id":"after-1","alone":true}
		< {"op":"reply","ref":3}`).play(shutdown)
	for range 2 {
		s.pausing().play(fmt.Sprintf(timesOut, 1, "null")).play(fmt.Sprintf(timesOut, 2, `{"kind":"timeout"}`)).play(shutdown)
	}
}
