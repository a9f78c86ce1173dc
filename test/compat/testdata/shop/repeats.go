package shop

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/leasehold/leasehold/pkg/workflow"
)

type guardedInput struct {
	Tool, Intent, Note string
	Follows            workflow.OperationID
	// Held makes the call wait for approval. Pause makes the run wait for proceed after the call.
	Held, Pause bool
}

type note struct {
	Task string `json:"task"`
	Note string `json:"note"`
}

// guarded calls a tool that has once_within. Its result says whether the call was sent or stopped.
var guarded = workflow.Define("guarded", func(ctx context.Context, run *workflow.Run, in guardedInput) (string, error) {
	outcome, err := callGuarded(ctx, run, in)
	if err == nil && in.Pause {
		_, err = proceed.Receive(ctx, run, "proceed")
	}
	return outcome, err
})

func callGuarded(ctx context.Context, run *workflow.Run, in guardedInput) (string, error) {
	tool := workflow.Tool[note, receipt]{Name: in.Tool, Follows: in.Follows}
	if in.Held {
		tool.Hold = workflow.HoldApproval
	}
	_, err := tool.Call(ctx, run, "call", note{in.Intent, in.Note})
	repeat, stopped := errors.AsType[*workflow.RepeatError](err)
	if !stopped {
		return "sent", err
	}
	if repeat.Result == nil {
		return fmt.Sprintf("repeats %s, purged", repeat.Earlier), nil
	}
	var earlier receipt
	if err := json.Unmarshal(repeat.Result, &earlier); err != nil {
		return "", err
	}
	return fmt.Sprintf("repeats %s with %s", repeat.Earlier, earlier.ID), nil
}
