package workflow_test

import (
	"context"
	"encoding/json"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// raiseAmount amends an amount of 1 to 2, and of 2 to 3.
func raiseAmount(in workflow.Intent) json.RawMessage {
	switch string(in.Body) {
	case "1":
		return json.RawMessage("2")
	case "2":
		return json.RawMessage("3")
	}
	return nil
}

func TestCallReturnsResultOfAmendedOperation(t *testing.T) {
	t.Parallel()
	l := newLedger()
	l.amend = raiseAmount
	wf := func(ctx context.Context, r *workflow.Run) (any, error) {
		results, err := r.CallAll(ctx,
			workflow.Call{Step: "charge", Tool: "payments", Request: 1},
			workflow.Call{Step: "ship", Tool: "shop", Request: 7})
		if err != nil {
			return nil, err
		}
		return []json.RawMessage{results[0].Value, results[1].Value}, results[0].Err
	}
	succeeded(t, l.execute(t.Context(), wf), "[3,7]")
	if len(l.records) != 1 {
		t.Fatalf("the workflow wrote %d records, want its one plan", len(l.records))
	}
	// A replay gets the same result without registering or waiting.
	l.amend, l.answer = nil, func(workflow.Intent) workflow.Operation { panic("waited for what has ended") }
	succeeded(t, l.execute(t.Context(), wf), "[3,7]")
	// So does a run that resumes this one.
	next := l.inherit()
	succeeded(t, next.execute(t.Context(), wf), "[3,7]")
	if len(next.records) != 0 {
		t.Fatalf("the resuming run wrote %+v, want nothing", next.records)
	}
}

func TestRetryRepeatsAmendedCallThatHadNoEffect(t *testing.T) {
	t.Parallel()
	l := newLedger()
	l.amend = raiseAmount
	l.answer = func(workflow.Intent) workflow.Operation {
		return workflow.Operation{Status: protocol.OperationCancelled}
	}
	wf := func(ctx context.Context, r *workflow.Run) (any, error) {
		return workflow.Tool[any, json.RawMessage]{Name: "payments"}.Call(ctx, r, "charge", 1)
	}
	if out := l.execute(t.Context(), wf); out.Kind != workflow.Failed {
		t.Fatalf("outcome is %d (%v), want failed", out.Kind, out.Err)
	}
	next := l.inherit()
	succeeded(t, next.execute(t.Context(), wf), "1")
	if len(next.records) != 1 {
		t.Fatalf("records are %+v, want the plan of the charge", next.records)
	}
}
