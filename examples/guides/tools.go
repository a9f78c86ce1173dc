package main

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/pkg/workflow"
)

type Order struct {
	ID    string `json:"id"`
	Cents int    `json:"cents"`
}

var shipTool = functool.New("ship", functool.Options{},
	func(ctx context.Context, order Order) (string, error) {
		parcel, err := provider.Ship(ctx, order.ID)
		if errors.Is(err, errBadAddress) {
			return "", functool.Reject("no such address")
		}
		return parcel, err
	})

var ship = workflow.Tool[Order, string]{Name: "ship"} // what workflows call

var chargeTool = functool.NewWithQuery("charge", functool.Options{},
	func(ctx context.Context, order Order) (string, error) {
		return provider.Charge(ctx, order.Cents, functool.IdempotencyKey(ctx))
	},
	func(ctx context.Context, _ Order) (string, error) {
		payment, err := provider.Find(ctx, functool.IdempotencyKey(ctx))
		if err == nil && payment == "" {
			return "", functool.ErrAbsent
		}
		return payment, err
	})

var charge = workflow.Tool[Order, string]{Name: "charge", Compensate: &workflow.Compensation{
	Tool: "refund", Request: json.RawMessage(`{"$ref": "result#"}`), // or one field: "result#/id"
}}

var refundTool = functool.New("refund",
	functool.Options{Class: tools.ClassIdempotencyKey, Retention: 24 * time.Hour},
	func(ctx context.Context, payment string) (string, error) {
		return provider.Refund(ctx, payment, functool.IdempotencyKey(ctx))
	})

type Transfer struct {
	Invoice string `json:"invoice"`
}

var transferTool = functool.New("transfer",
	functool.Options{IntentKey: "/invoice", OnceWithin: 720 * time.Hour},
	func(ctx context.Context, in Transfer) (string, error) {
		return provider.Transfer(ctx, in.Invoice)
	})

var transfer = workflow.Tool[Transfer, string]{Name: "transfer"}

var mail = workflow.Tool[map[string]string, json.RawMessage]{Name: "mail"}
