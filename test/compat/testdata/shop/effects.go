package shop

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// proceed is the signal that most workflows wait for during the upgrade.
const proceed = workflow.Signal[string]("proceed")

// intent is a request. Task names the business intent, by which the test counts effects.
type intent struct {
	Task  string `json:"task"`
	Token string `json:"token,omitempty"`
}

type receipt struct {
	ID string `json:"id"`
}

var (
	quick = workflow.Tool[intent, receipt]{Name: "quick"}
	held  = workflow.Tool[intent, receipt]{Name: "quick", Hold: workflow.HoldApproval}
)

func intentOf(run *workflow.Run, name string) intent {
	return intent{Task: string(run.TaskID()) + "/" + name}
}

// effect makes the effect of one business intent, as the step of the same name.
func effect(ctx context.Context, run *workflow.Run, name string) error {
	_, err := quick.Call(ctx, run, protocol.StepID(name), intentOf(run, name))
	return err
}

// pause waits for proceed between two effects, and returns the signal's data.
func pause(ctx context.Context, run *workflow.Run, before, after string) (string, error) {
	if err := effect(ctx, run, before); err != nil {
		return "", err
	}
	data, err := proceed.Receive(ctx, run, "proceed")
	if err != nil {
		return "", err
	}
	return data, effect(ctx, run, after)
}

var gated = workflow.Define("gated", func(ctx context.Context, run *workflow.Run, input any) (string, error) {
	if _, isNumber := input.(json.Number); isNumber {
		return "", workflow.Fail(errors.New("the input is a number"))
	}
	return pause(ctx, run, "before", "after")
})

// compensated makes two effects with compensations, and fails after proceed. Its input is the tool
// that undoes the first.
var compensated = workflow.Define("compensated", func(ctx context.Context, run *workflow.Run, firstUndo string) (string, error) {
	for _, step := range []struct{ name, undo string }{{"flight", firstUndo}, {"hotel", "quick"}} {
		book := workflow.Tool[intent, receipt]{Name: "quick", Compensate: &workflow.Compensation{
			Tool: step.undo, Request: json.RawMessage(`{"task": {"$ref": "result#/undo"}}`),
		}}
		if _, err := book.Call(ctx, run, protocol.StepID(step.name), intentOf(run, step.name)); err != nil {
			return "", err
		}
	}
	if _, err := proceed.Receive(ctx, run, "proceed"); err != nil {
		return "", err
	}
	return "", workflow.Fail(errSoldOut)
})
