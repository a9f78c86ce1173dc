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

var ship = functool.Define("ship", functool.Options{},
	func(ctx context.Context, order Order) (string, error) {
		parcel, err := provider.Ship(ctx, order.ID)
		if errors.Is(err, errBadAddress) {
			return "", functool.Reject("no such address")
		}
		return parcel, err
	})

var charge = functool.Define("charge", functool.Options{}, createCharge).WithQuery(findCharge).WithUndo(refund)

func createCharge(ctx context.Context, order Order) (string, error) {
	return provider.Charge(ctx, order.Cents, functool.IdempotencyKey(ctx))
}

func findCharge(ctx context.Context, _ Order) (string, error) {
	payment, err := provider.Find(ctx, functool.IdempotencyKey(ctx))
	if err == nil && payment == "" {
		return "", functool.ErrAbsent
	}
	return payment, err
}

var refund = functool.Define("refund",
	functool.Options{Class: tools.ClassIdempotencyKey, Retention: 24 * time.Hour},
	func(ctx context.Context, payment string) (string, error) {
		return provider.Refund(ctx, payment, functool.IdempotencyKey(ctx))
	})

type Transfer struct {
	Invoice string `json:"invoice"`
}

var transfer = functool.Define("transfer",
	functool.Options{IntentKey: "/invoice", OnceWithin: 720 * time.Hour},
	func(ctx context.Context, in Transfer) (string, error) {
		return provider.Transfer(ctx, in.Invoice)
	})

var mail = workflow.Tool[map[string]string, json.RawMessage]{Name: "mail"}
