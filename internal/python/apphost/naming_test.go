package apphost_test

import "testing"

// Journals have derived ids, so the digests in these tests must never change.

func TestDerivedIDHasTheToolADigestAndACount(t *testing.T) {
	setup(t).execution().play(`
		> {"op":"call","ref":1,"name":"pay","value":{"a":1,"b":2},"start":true}
		< {"op":"reply","ref":1,"id":"pay:43258cff78:1"}
		> {"op":"call","ref":2,"name":"pay","value":{"b":2,"a":1},"start":true}
		< {"op":"reply","ref":2,"id":"pay:43258cff78:2"}
		> {"op":"call","ref":3,"name":"pay","value":{"a":1},"start":true}
		< {"op":"reply","ref":3,"id":"pay:015abd7f5c:1"}`)
}

func TestDerivedIDLeavesOutProtectedFields(t *testing.T) {
	setup(t).execution().play(`
		> {"op":"call","ref":1,"name":"login","value":{"a":1,"password":"x"},"start":true}
		< {"op":"reply","id":"login:015abd7f5c:1"}`)
}

func TestReplayGivesEachRecordedCallItsID(t *testing.T) {
	s := setup(t)
	app := s.execution().play(`
		> {"op":"call","ref":1,"name":"login","value":{"a":1,"password":"x"}}
		> {"op":"call","ref":2,"name":"login","value":{"a":1,"password":"y"}}`)
	s.succeed("login", `"for x"`)
	s.succeed("login", `"for y"`)
	app.play(`
		< {"op":"reply","ref":1}
		< {"op":"reply","ref":2}
	`).replay().play(`
		> {"op":"call","ref":1,"name":"login","value":{"a":1,"password":"y"}}
		> {"op":"call","ref":2,"name":"login","value":{"a":1,"password":"x"}}
		< {"op":"reply","ref":2,"id":"login:015abd7f5c:1","value":"for x"}
		< {"op":"reply","ref":1,"id":"login:015abd7f5c:2","value":"for y"}`)
}

func TestChangedCallBlocksTheRun(t *testing.T) {
	s := setup(t)
	app := s.execution().play(`> {"op":"call","ref":1,"name":"pay","value":{"a":1}}`)
	s.succeed("pay", `{}`)
	app.play(`< {"op":"reply","ref":1}`).replay().play(`
		> {"op":"call","ref":1,"name":"pay","value":{"a":2},"alone":true}
		< closed`)
	s.awaitBlocked(`"requested":.*pay:015abd7f5c:1`)
	s.wantCalls("pay:015abd7f5c:1")
}

func TestCallThatEndedWithoutAnOperationKeepsItsIDOnAReplay(t *testing.T) {
	const calls = `
		> {"op":"timeout","ref":1,"id":"limit","ms":0,"alone":true}
		< {"op":"reply","ref":1}
		> {"op":"call","ref":2,"name":"pay","value":{},"timeout":"limit","alone":true}
		< {"op":"reply","ref":2,"id":"~:1$","error":{"kind":"timeout"}}
		> {"op":"call","ref":3,"name":"pay","value":{},"alone":true}`
	const paid = `< {"op":"reply","ref":3,"id":"~:2$","value":"paid"}`
	s := setup(t)
	app := s.execution().play(calls)
	s.succeed("pay", `"paid"`)
	app.play(paid).replay().play(calls).play(paid)
}
