package main

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/leasehold/leasehold/pkg/workflow"
)

// Order is the input of a task.
type Order struct {
	Item  string `json:"item"`
	Cents int    `json:"cents"`
}

// Decision is an operator's answer.
type Decision struct {
	Approved bool `json:"approved"`
}

const decision = workflow.Signal[Decision]("decision")

// answerWithin is short so that you can watch it pass. Days would cost no more.
const answerWithin = 30 * time.Second

var (
	// If the order fails or is cancelled after the charge, Leasehold sends the refund.
	charge = workflow.Tool[int, string]{Name: "charge", Compensate: &workflow.Compensation{
		Tool: "refund", Request: json.RawMessage(`{"$ref": "result"}`),
	}}
	ship = workflow.Tool[string, string]{Name: "ship"}
)

var order = workflow.Define("order", func(ctx context.Context, run *workflow.Run, o Order) (string, error) {
	if _, err := charge.Call(ctx, run, "charge", o.Cents); err != nil {
		return "", err
	}
	limited, cancel := workflow.WithTimeout(ctx, run, "answer-limit", answerWithin)
	defer cancel()
	answer, err := decision.Ask(ctx, run, "review", "Ship the "+o.Item+"?").Get(limited)
	if err != nil {
		return "", err
	}
	if !answer.Approved {
		return "", workflow.Fail(errors.New("the order was declined"))
	}
	return shipment.Call(ctx, run, "shipment", o.Item)
})

// shipment runs as a child of order.
var shipment = workflow.Define("shipment", func(ctx context.Context, run *workflow.Run, item string) (string, error) {
	if err := run.Sleep(ctx, "pack", time.Second); err != nil {
		return "", err
	}
	return ship.Call(ctx, run, "ship", item)
})
