package apphost_test

import (
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestLocalStepRunsItsFunctionOnce(t *testing.T) {
	setup(t).execution().play(`
		> {"op":"do","ref":1,"id":"load","result":{"name":"str"}}
		< {"op":"execute","ref":1}
		> {"op":"result","ref":1,"value":"<a>"}
		< {"op":"reply","ref":1,"id":"load","value":"<a>"}
	`).replay().play(`
		> {"op":"do","ref":1,"id":"load","result":{"name":"str"}}
		< {"op":"reply","ref":1,"id":"load","value":"<a>"}`)
}

func TestCallIsUndoneByCompensate(t *testing.T) {
	s := setup(t)
	app := s.execution().play(`
		> {"op":"call","ref":1,"id":"a","name":"pay","value":{"cents":5},"undo":{"tool":"refund","request":{"of":{"$ref":"result#/id"}}}}`)
	if got := s.succeed("pay", `{"id":"ch"}`); got != `{"cents":5}` {
		t.Errorf("pay got %s", got)
	}
	app.play(`
		< {"op":"reply","ref":1,"id":"a","value":{"id":"ch"}}
		> {"op":"compensate","ref":2,"id":"a"}`)
	if got := s.succeed("refund", `{}`); got != `{"of":"ch"}` {
		t.Errorf("refund got %s", got)
	}
	app.play(`< {"op":"reply","ref":2,"value":null}`)
}

func TestCallWithApprovalIsHeldAndCanBeCancelled(t *testing.T) {
	s := setup(t)
	app := s.execution().play(`
		> {"op":"call","ref":1,"id":"a","name":"pay","value":{},"approval":true,"version":2,"start":true}
		< {"op":"reply","ref":1,"id":"a","value":null}
		> {"op":"now","ref":2,"id":"b"}
		< {"op":"reply","ref":2}`)
	if got := s.Text(`SELECT hold || ' ' || effect_version FROM leasehold.tool_operations`); got != "approval 2" {
		t.Errorf("the operation's hold and version are %s", got)
	}
	app.play(`
		> {"op":"cancel","ref":3,"id":"a"}
		< {"op":"reply","ref":3}
		> {"op":"get","ref":4,"id":"a"}
		< {"op":"reply","ref":4,"error":{"kind":"call","status":"cancelled"}}`)
}

func TestChildReturnsItsResult(t *testing.T) {
	s := setup(t)
	s.execution().play(`
		> {"op":"child","ref":1,"id":"a","name":"double","value":21,"concurrency_key":"k","concurrency_limit":3}
		< {"op":"reply","ref":1,"value":42}`)
	runs, err := s.Operator.ListRuns(t.Context(), store.RunFilter{Workflow: "double"}, store.Page{Limit: 2})
	must(t, err)
	if len(runs) != 1 || runs[0].ConcurrencyKey != "k" || runs[0].ConcurrencyLimit != 3 {
		t.Errorf("the children are %+v", runs)
	}
}

func TestSignalIsValidatedByTheApp(t *testing.T) {
	s := setup(t)
	s.signal("go", `"soon"`)
	s.signal("go", `7`)
	s.execution().play(`
		> {"op":"signal","ref":1,"id":"a","name":"go","result":{"name":"int"},"value":0}
		< {"op":"validate","ref":1,"id":"a","value":"soon"}
		> {"op":"result","ref":1,"misfit":{"field":"","problem":"not an integer"}}
		< {"op":"validate","ref":1,"id":"a","value":7}
		> {"op":"result","ref":1}
		< {"op":"reply","ref":1,"value":7}`)
}

func TestStepsWithoutAFunction(t *testing.T) {
	s := setup(t)
	s.execution().play(`
		> {"op":"sleep","ref":1,"id":"a","ms":1}
		< {"op":"reply","ref":1,"value":null}
		> {"op":"now","ref":2,"id":"b"}
		< {"op":"reply","ref":2,"value":"~^20\\d\\d-.*Z$"}
		> {"op":"patched","ref":3,"id":"c"}
		< {"op":"reply","ref":3,"value":true}
		> {"op":"publish","ref":4,"id":"d","name":"progress","value":"halfway"}
		< {"op":"reply","ref":4,"value":null}
		> {"op":"return"}`)
	s.awaitRun(`{"status":"succeeded"}`)
	s.awaitRecord("progress.*halfway|halfway.*progress")
}

func TestFuturesAreAwaitedByFirstJoinAndGet(t *testing.T) {
	s := setup(t)
	app := s.execution().play(`
		> {"op":"call","ref":1,"id":"slow","name":"pay","value":{},"start":true}
		< {"op":"reply","ref":1}
		> {"op":"sleep","ref":2,"id":"fast","ms":1,"start":true}
		< {"op":"reply","ref":2}
		> {"op":"first","ref":3,"id":"race","futures":["slow","fast"]}
		< {"op":"reply","ref":3,"value":"fast"}
		> {"op":"join","ref":4,"futures":["slow","fast"]}`)
	s.succeed("pay", `"paid"`)
	app.play(`
		< {"op":"reply","ref":4,"id":null}
		> {"op":"get","ref":5,"id":"slow"}
		< {"op":"reply","ref":5,"value":"paid"}`)
}

func TestTimeoutStopsAFunction(t *testing.T) {
	setup(t).execution().play(`
		> {"op":"timeout","ref":1,"id":"limit","ms":2000}
		> {"op":"do","ref":2,"id":"a","timeout":"limit","alone":true}
		< {"op":"reply","ref":1}
		< {"op":"execute","ref":2}
		< {"op":"stop","ref":2}
		< {"op":"reply","ref":2,"error":{"kind":"timeout"}}
		> {"op":"do","ref":3,"id":"b"}
		< {"op":"execute","ref":3}
		> {"op":"result","ref":2,"value":"late"}
		> {"op":"result","ref":3,"value":"own"}
		< {"op":"reply","ref":3,"value":"own"}`)
}

func TestInputThatDoesNotFitFailsTheRun(t *testing.T) {
	s := setup(t)
	s.execution().play(`
		> {"op":"check","ref":1,"id":"","value":{"n":1},"misfit":{"field":"n","problem":"n: not a string"},"alone":true}
		< {"op":"reply","ref":1,"error":{"message":"~n: not a string"}}
		> {"op":"raise","raised":{"type":"StepError","causes":[1]}}`)
	s.awaitRun(`{"status":"failed"}`)
}

func TestContinueStartsANewRun(t *testing.T) {
	s := setup(t)
	s.execution().play(`> {"op":"continue","value":{"n":2}}`)
	s.accept().play(`
		< {"workflow":"order"}
		> {}
		< {"op":"start","value":{"n":2}}`)
}

func TestInvalidRequestGetsAnError(t *testing.T) {
	setup(t).execution().play(`
		> {"op":"teleport","ref":1,"id":"a","to":"mars","alone":true}
		< {"op":"reply","ref":1,"id":"a","error":{"kind":"step","message":"the app's request \"teleport\" for step \"a\" is not valid"}}
		> {"op":"get","ref":2,"id":"a","alone":true}
		< {"op":"reply","ref":2,"error":{"message":"the app's request \"get\" for step \"a\" is not valid"}}
		> {"op":"join","ref":3,"futures":["a"],"alone":true}
		< {"op":"reply","ref":3,"error":{"message":"step \"a\" is no future of this run"}}`)
}

func TestMembersMayBeUnknownOrInAnyOrder(t *testing.T) {
	setup(t).execution().play(`
		> {"newer":{"op":"now"},"id":"op","ref":1,"op":"patched"}
		< {"op":"reply","ref":1,"value":true}`)
}

func TestCallForAModelReturnsARejectionAsText(t *testing.T) {
	s := setup(t)
	app := s.execution().play(`> {"op":"call","ref":1,"name":"pay","value":{},"for_model":true}`)
	s.complete("pay", protocol.OperationFailedFinal, `{"error":"no funds"}`)
	app.play(`< {"op":"reply","ref":1,"value":"~^Error.*no funds"}`)
}
