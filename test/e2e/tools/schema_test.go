//go:build release

package tools_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// startWithSchema starts a role whose tool pay takes only the given integer field, or anything if it is "".
func startWithSchema(w *lab.World, role string, field string) {
	if field != "" {
		field = "input_schema: {additionalProperties: false, properties: {" + field + ": {type: integer}}}, "
	}
	const config = `{http: {listen: "127.0.0.1:0"}, tools: [{name: pay, kind: http, %sconfig: {url: "http://127.0.0.1:1", timeout: 1s}}]}`
	w.Start(role, lab.WithFile(w.File(fmt.Sprintf(config, field)))).Ready().AwaitLog("role started")
}

// submitPayment returns the operation of a one-step plan, or the failure with which the run has refused it.
func submitPayment(w *lab.World, members string) (op, failure string) {
	run := w.Submit(store.NewTask{Input: []byte(`{"steps": [{"id": "pay", "tool": "pay", "approval": true, ` + members + `}]}`)})
	op = string(lab.OpID(run, "pay"))
	w.Until("the call is registered or refused", func() bool {
		return w.Run(run).Status == string(protocol.RunFailed) || w.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE operation_id = $1`, op) == 1
	})
	return op, w.Run(run).Failure
}

func TestCallThatDoesNotFitItsSchemaIsRefused(t *testing.T) {
	t.Parallel()
	w := labtest.New(t, &programs)
	startWithSchema(w, "worker", "amount")
	for members, want := range map[string]string{
		`"request": {"amonut": 1}`: "'amonut' not allowed",
		`"request": {}, "compensate": {"tool": "pay", "request": {"amount": "1"}}`: "compensation of step",
	} {
		if _, failure := submitPayment(w, members); !strings.Contains(failure, want) {
			t.Errorf("%s: failure %q", members, failure)
		}
	}
	op, failure := submitPayment(w, `"request": {"amount": 1}, "compensate": {"tool": "pay", "request": {"amount": {"$ref": "result#/n"}}}`)
	if failure != "" {
		t.Fatal(failure)
	}
	amended := w.Leasehold(w.AsOperator(), "operation", "amend", op, "--request", w.File(`{"amonut": 2}`), "--reason", "a test")
	if !strings.Contains(amended.Errors, "'amonut' not allowed") {
		t.Errorf("amendment by a CLI without the schema: %+v", amended)
	}
}

func TestRequestMustFitOneOfTheSchemasOfARollout(t *testing.T) {
	t.Parallel()
	for _, workers := range []string{"", "old"} {
		w := labtest.New(t, &programs)
		startWithSchema(w, "reconciler", "old")
		startWithSchema(w, "dispatcher", "new")
		startWithSchema(w, "worker", workers)
		for _, field := range []string{"old", "new", "other"} {
			op, failure := submitPayment(w, `"request": {"`+field+`": 1}`)
			held := w.Number(`SELECT count(*) FROM leasehold.operation_holds WHERE operation_id = $1 AND reason = 'rule'`, op) == 1
			// A process without a schema disputes the others, so the call waits.
			misfit, disputed := field == "other", workers == ""
			if held != (misfit && disputed) || (failure != "") != (misfit && !disputed) {
				t.Errorf("worker with schema %q, field %s: held %t, failure %q", workers, field, held, failure)
			}
		}
		if listed := w.Leasehold(w.AsOperator(), "tool", "list").Errors; !strings.Contains(listed, "differs in input_schema") {
			t.Errorf("tool list says:\n%s", listed)
		}
	}
}
