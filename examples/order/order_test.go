package main

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

func TestUnansweredOrderIsRefunded(t *testing.T) {
	t.Parallel()
	env, refunded := workflowtest.New(t, shipment), ""
	workflowtest.Stub(env, "charge", func(int) (string, error) { return "payment-1", nil })
	workflowtest.Stub(env, "refund", func(payment string) (bool, error) { refunded = payment; return true, nil })
	workflowtest.Send(env, time.Hour, decision, Decision{Approved: true}) // too late

	_, err := workflowtest.Run(env, order, Order{Item: "piano", Cents: 900})
	if !errors.Is(err, context.DeadlineExceeded) || refunded != "payment-1" {
		t.Fatalf("refunded %q: %v", refunded, err)
	}
}
