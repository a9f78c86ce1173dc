package apphost_test

import "testing"

func TestReplayServesRecordedStepsInOrderAndThenNewOnes(t *testing.T) {
	setup(t).execution().play(`
		> {"op":"now","ref":1,"id":"b"}
		> {"op":"now","ref":2,"id":"a"}
		< {"op":"reply","id":"b"}
		< {"op":"reply","id":"a"}
	`).replay().play(`
		> {"op":"now","ref":1,"id":"new"}
		> {"op":"now","ref":2,"id":"a"}
		> {"op":"now","ref":3,"id":"b"}
		< {"op":"reply","ref":3,"id":"b"}
		< {"op":"reply","ref":2,"id":"a"}
		< {"op":"reply","ref":1,"id":"new"}`)
}

func TestOverlappingCallIsNotMadeIfTheWorkflowRaisesAnError(t *testing.T) {
	s := setup(t)
	s.pausing().play(`
		> {"op":"do","ref":1,"id":"guard"}
		> {"op":"call","ref":2,"id":"a","name":"pay","value":{}}
		< {"op":"execute","ref":1}
		> {"op":"result","ref":1,"raised":{"type":"PermanentError","permanent":true}}
		< {"op":"reply","ref":1,"error":{"type":"PermanentError"}}
		< {"op":"react","ref":0}
		> {"op":"raise","raised":{"type":"StepError","causes":[1]}}
		> {"op":"result","ref":0}
		< closed`)
	s.awaitRun(`{"status":"failed"}`)
	s.wantCalls()
}

func TestNoFutureIsAwaitedAfterTheWorkflowHasRaised(t *testing.T) {
	setup(t).execution().play(`
		> {"op":"sleep","ref":1,"id":"timer","ms":3600000,"start":true}
		< {"op":"reply","ref":1}
		> {"op":"do","ref":2,"id":"a","alone":true}
		< {"op":"execute","ref":2}
		> {"op":"get","ref":3,"id":"timer"}
		> {"op":"join","ref":4,"futures":["timer"]}
		> {"op":"raise","raised":{"type":"OSError"}}
		> {"op":"result","ref":2}
		< {"op":"reply","ref":2}
		< closed`)
}
