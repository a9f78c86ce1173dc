package shop

import (
	"context"
	"encoding/json"

	"github.com/leasehold/leasehold/pkg/workflow"
)

// quoting publishes a price and a discounted price, and then the data of proceed.
var quoting = workflow.Define("quoting", func(ctx context.Context, run *workflow.Run, price int) (string, error) {
	if err := workflow.Publish(ctx, run, "list", "quote", price); err != nil {
		return "", err
	}
	if err := workflow.Publish(ctx, run, "discount", "quote", price/2); err != nil {
		return "", err
	}
	data, err := proceed.Receive(ctx, run, "proceed")
	if err != nil {
		return "", err
	}
	return data, workflow.Publish(ctx, run, "final", "quote", data)
})

// misfit waits for proceed, and then makes a request that does not fit its tool's input_schema.
var misfit = workflow.Define("misfit", func(ctx context.Context, run *workflow.Run, _ struct{}) (string, error) {
	if _, err := proceed.Receive(ctx, run, "proceed"); err != nil {
		return "", err
	}
	tool := workflow.Tool[intent, json.RawMessage]{Name: "checked"}
	_, err := tool.Call(ctx, run, "call", intentOf(run, "call"))
	return "sent", err
})

// trip makes an effect with a compensation, and passes its input to the workflow "compensated".
var trip = workflow.Define("trip", func(ctx context.Context, run *workflow.Run, firstUndo string) (string, error) {
	book := workflow.Tool[intent, json.RawMessage]{Name: "quick", Compensate: &workflow.Compensation{
		Tool: "quick", Request: json.RawMessage(`{"task": {"$ref": "result#/undo"}}`),
	}}
	if _, err := book.Call(ctx, run, "car", intentOf(run, "car")); err != nil {
		return "", err
	}
	return workflow.Child[string, string]("compensated").Call(ctx, run, "stay", firstUndo)
})
