package apphost_test

import "testing"

func TestLateResultDoesNotAnswerTheNextAttempt(t *testing.T) {
	const request = `> {"op":"do","ref":1,"id":"load","retry":{"attempts":3,"backoff_ms":1}}`
	setup(t).execution().play(request + `
		< {"op":"execute","ref":1,"attempt":0}
		> {"op":"result","ref":1,"raised":{"type":"OSError"}}
		< {"op":"execute","ref":1,"attempt":1}
		> {"op":"result","ref":1,"attempt":0,"value":"late"}
		> {"op":"result","ref":1,"attempt":1,"value":"fresh"}
		< {"op":"reply","ref":1,"id":"load","value":"fresh"}
	`).replay().play(request + `
		< {"op":"reply","ref":1,"id":"load","value":"fresh"}`)
}

func TestPauseOfAnOverlappingRetryIsNotRepeatedWhenItsStepIsReached(t *testing.T) {
	s := setup(t)
	s.execution().play(`
		> {"op":"do","ref":1,"id":"a","group":"a","retry":{"attempts":2,"backoff_ms":50}}
		< {"op":"execute","attempt":0}
		> {"op":"result","ref":1,"raised":{"type":"OSError"}}
		< {"op":"execute","attempt":1}
		> {"op":"result","ref":1,"attempt":1,"value":"A"}
		< {"op":"reply","ref":1,"value":"A"}`)
	if !s.hasRecord(`"sleep": {"ms": 0,`) {
		t.Error("the journal lacks a backoff of no length")
	}
}
