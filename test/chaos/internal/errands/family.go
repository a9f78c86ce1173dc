package main

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

type familyInput struct {
	Steps    []json.RawMessage `json:"steps"`
	Received []int             `json:"received,omitempty"`
}

// family receives a signal, continues as new, runs each step in a child, and receives a second
// signal. Its result is the data of both signals.
func family(ctx context.Context, r *workflow.Run, in familyInput) ([]int, error) {
	var children []workflow.Future[int]
	if len(in.Received) > 0 {
		for i := range in.Steps {
			input := familyInput{Steps: in.Steps[i : i+1]}
			children = append(children, workflow.Child[familyInput, int]("errands").Start(ctx, r, protocol.StepID(fmt.Sprint("child-", i)), input))
		}
	}
	n, err := workflow.Signal[int]("number").Receive(ctx, r, "number")
	if err != nil {
		return nil, err
	}
	in.Received = append(in.Received, n)
	if children == nil {
		return nil, workflow.ContinueAsNew(in)
	}
	_, err = workflow.All(ctx, r, children...)
	return in.Received, err
}
