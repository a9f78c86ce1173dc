// Package format3 has a user's workflows, written for the API of 39aac02. It is built against that
// release and the working tree. Do not adapt it to later API changes.
package format3

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/leasehold/leasehold/pkg/workflow"
)

// Workflows returns all workflows of the package.
func Workflows() []workflow.Workflow { return []workflow.Workflow{guarded} }

const proceed = workflow.Signal[string]("proceed")

type input struct {
	Tool, Intent, Note string
	Follows            workflow.OperationID
	// Held makes the call wait for approval. Pause makes the run wait for proceed after the call.
	Held, Pause bool
}

type request struct {
	Task string `json:"task"`
	Note string `json:"note"`
}

type receipt struct {
	ID     string `json:"id"`
	Purged bool   `json:"$purged"`
}

// guarded calls a tool that has once_within. Its result says whether the call was sent or stopped.
var guarded = workflow.Define("guarded", func(ctx context.Context, run *workflow.Run, in input) (string, error) {
	outcome, err := call(ctx, run, in)
	if err == nil && in.Pause {
		_, err = proceed.Receive(ctx, run, "proceed")
	}
	return outcome, err
})

func call(ctx context.Context, run *workflow.Run, in input) (string, error) {
	tool := workflow.Tool[request, receipt]{Name: in.Tool, Follows: in.Follows}
	if in.Held {
		tool.Hold = workflow.HoldApproval
	}
	_, err := tool.Call(ctx, run, "call", request{in.Intent, in.Note})
	repeat, stopped := errors.AsType[*workflow.RepeatError](err)
	if !stopped {
		return "sent", err
	}
	var earlier receipt
	if err := json.Unmarshal(repeat.Result, &earlier); err != nil {
		return "", err
	}
	if earlier.Purged {
		return fmt.Sprintf("repeats %s, purged", repeat.Earlier), nil
	}
	return fmt.Sprintf("repeats %s with %s", repeat.Earlier, earlier.ID), nil
}
