package apphost_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
)

func TestExceptionOfAFunctionIsTheSameOnAReplay(t *testing.T) {
	const (
		request = `> {"op":"do","ref":1,"id":"a","alone":true}`
		reply   = `< {"op":"reply","ref":1,"error":{"kind":"step","type":"KeyError","message":"~KeyError: 'x'","may_take_effect":false}}`
	)
	setup(t).execution().play(request).play(`
		< {"op":"execute","ref":1}
		> {"op":"result","ref":1,"raised":{"type":"KeyError","message":"'x'"}}
	`).play(reply).play(`
		> {"op":"now","ref":2,"id":"b"}
		< {"op":"reply","ref":2}
	`).replay().play(request).play(reply)
}

func TestRejectedCallIsACallError(t *testing.T) {
	s := setup(t)
	app := s.execution().play(`> {"op":"call","ref":1,"id":"a","name":"pay","value":{},"alone":true}`)
	s.complete("pay", protocol.OperationFailedFinal, `{"error":"no funds"}`)
	app.play(`< {"op":"reply","error":{"kind":"call","tool":"pay","operation_id":"~.","status":"failed_final","result":{"error":"no funds"}}}`)
}

func TestRepeatedCallIsARepeatError(t *testing.T) {
	s := setup(t)
	app := s.execution().play(`> {"op":"call","ref":1,"id":"a","name":"once","value":{"n":1}}`)
	s.succeed("once", `"first"`)
	app.play(`
		< {"op":"reply","ref":1}
		> {"op":"call","ref":2,"id":"b","name":"once","value":{"n":1},"alone":true}`)
	s.Until("the stop of the repeat", func() bool {
		s.Succeed("once") // a claim finds the repeat
		return s.Text(`SELECT status FROM leasehold.tool_operations WHERE step_id = 'b' UNION ALL SELECT 'prepared' LIMIT 1`) != "prepared"
	})
	app.play(`< {"op":"reply","ref":2,"error":{"kind":"repeat","tool":"once","operation_id":"~.","result":"first","reusable":true}}`)
}

func TestFailedChildIsAChildError(t *testing.T) {
	setup(t).execution().play(`
		> {"op":"child","ref":1,"id":"a","name":"double","value":-1,"alone":true}
		< {"op":"reply","error":{"kind":"child","task_id":"~.","status":"failed","message":"~negative input"}}`)
}

func TestExceptionOfTheWorkflowIsRetriedUnlessPermanent(t *testing.T) {
	s := setup(t)
	s.execution().play(`> {"op":"raise","raised":{"type":"OSError","message":"down","unexplained":true}}`)
	s.execution().play(`> {"op":"raise","raised":{"type":"PermanentError","message":"no","traceback":"shop.py:3","permanent":true}}`)
	s.awaitRun(`{"status":"failed","attempts":2,"failure":{"error":"PermanentError: no","traceback":"shop.py:3"}}`)
}

func TestExceptionsKeepNoQueryValue(t *testing.T) {
	const raised = `"raised":{"type":"HTTPError","message":"401 for /v1?key=hunter2","traceback":"HTTPError: 401 for /v1?key=hunter2","permanent":true}}`
	s := setup(t)
	s.execution().play(`
		> {"op":"do","ref":1,"id":"a","alone":true}
		< {"op":"execute","ref":1}
		> {"op":"result","ref":1,` + raised + `
		< {"op":"reply","ref":1,"error":{"type":"HTTPError"}}
		> {"op":"raise",` + raised)
	s.awaitRun(`{"status":"failed","failure":{"error":"HTTPError: 401 for /v1?key=***","traceback":"HTTPError: 401 for /v1?key=***"}}`)
	if journal := s.Text(`SELECT string_agg(payload::text, ' ') FROM leasehold.run_journal`); strings.Contains(journal, "hunter2") {
		t.Errorf("the journal has %s", journal)
	}
}

func TestRaisedRejectionFailsTheRunAtOnce(t *testing.T) {
	s := setup(t)
	app := s.execution().play(`> {"op":"call","ref":1,"id":"a","name":"pay","value":{},"alone":true}`)
	s.complete("pay", protocol.OperationFailedFinal, `{}`)
	app.play(`
		< {"op":"reply","error":{"kind":"call"}}
		> {"op":"raise","raised":{"type":"CallError","causes":[1]}}`)
	s.awaitRun(`{"status":"failed","failure":{"attempt":1,"error_kind":"call"}}`)
}

func TestExceptionAfterAnAbandonedWaitEndsTheAttempt(t *testing.T) {
	s := setup(t)
	s.execution().play(`
		> {"op":"do","ref":1,"id":"a"}
		< {"op":"execute","ref":1}
		> {"op":"raise","raised":{"type":"TimeoutError","permanent":true,"abandoned":true}}`)
	s.awaitRun(`{"status":"failed","failure":{"error":"TimeoutError"}}`)
}

func TestMisuseBlocksTheRunDuringAWait(t *testing.T) {
	s := setup(t)
	s.execution().play(`
		> {"op":"sleep","ref":1,"id":"a","ms":3600000}
		> {"op":"misuse","misuse":{"reason":"it overlaps a sleep","requested":"run.do at shop.py:3"}}
		< closed`)
	s.awaitBlocked("it overlaps a sleep.*run.do at shop.py:3")
}

func TestStepIDUsedTwiceBlocksTheRun(t *testing.T) {
	t.Parallel()
	for _, op := range []string{"sleep", "timeout"} {
		t.Run(op, func(t *testing.T) {
			s := setup(t)
			s.execution().play(`
				> {"op":"now","ref":1,"id":"a"}
				< {"op":"reply","ref":1}
				> {"op":"` + op + `","ref":2,"id":"a","ms":1}
				< closed`)
			s.awaitBlocked("a step id is used twice")
		})
	}
}
