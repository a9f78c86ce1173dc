package main

import (
	"errors"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

func setup(t *testing.T, children ...workflow.Workflow) *workflowtest.Env {
	t.Helper()
	env := workflowtest.New(t, children...)
	env.UseTools(charge.Factory(), refund.Factory(), ship.Factory())
	workflowtest.Stub(env, "charge", func(Order) (string, error) { return "payment-1", nil })
	workflowtest.Stub(env, "refund", func(string) (string, error) { return "refund-1", nil })
	workflowtest.Stub(env, "ship", func(Order) (string, error) { return "parcel-1", nil })
	return env
}

func TestCheckout(t *testing.T) {
	t.Parallel()
	if got, err := workflowtest.Run(setup(t), checkout, Order{"a", 1200}); got != "parcel-1" {
		t.Fatal(got, err)
	}
}

func TestRejectedShipmentIsRefunded(t *testing.T) {
	t.Parallel()
	env := setup(t)
	workflowtest.Stub(env, "ship", func(Order) (string, error) { return "", functool.Reject("no such address") })
	_, err := workflowtest.Run(env, checkout, Order{"a", 1200})
	if calls := env.Calls(); err == nil || calls[len(calls)-1].Tool != "refund" {
		t.Fatal(calls, err)
	}
}

func TestLostResponseChargesOnce(t *testing.T) {
	t.Parallel()
	env := setup(t)
	workflowtest.Stub(env, "charge", func(Order) (string, error) { return "", errors.New("timeout") })
	workflowtest.Reconcile(env, "charge", time.Minute, func(Order) (string, error) { return "payment-1", nil })
	if _, err := workflowtest.Run(env, checkout, Order{"a", 1200}); err != nil || len(env.Calls()) != 2 {
		t.Fatal(env.Calls(), err)
	}
}

func TestApproval(t *testing.T) {
	t.Parallel()
	env := setup(t)
	env.Approve("ship") // the step's id; or env.Deny
	if got, err := workflowtest.Run(env, workflow.Define("ship", shipChecked), Order{"a", 50_000}); got != "parcel-1" {
		t.Fatal(got, err)
	}
}

func TestSignal(t *testing.T) {
	t.Parallel()
	env := setup(t)
	workflowtest.Send(env, time.Hour, workflow.Signal[bool]("decision"), true)
	if accepted, err := workflowtest.Run(env, workflow.Define("review", review), "a"); !accepted {
		t.Fatal(err)
	}
}

func TestTrial(t *testing.T) {
	t.Parallel()
	env := setup(t) // its clock is virtual
	_, err := workflowtest.Run(env, workflow.Define("trial", trial), Order{"a", 1200})
	if err != nil || env.Elapsed() != 14*24*time.Hour {
		t.Fatal(env.Elapsed(), err)
	}
}

func TestCart(t *testing.T) {
	t.Parallel()
	env := setup(t)
	reply := workflowtest.Request(env, time.Minute, addItem, "click-1", 750)
	env.Cancel(time.Hour) // a cart never ends by itself
	_, err := workflowtest.Run(env, workflow.Define("cart", cart), 100)
	if got := workflowtest.Published[int](env, reply); len(got) != 1 || got[0] != 850 {
		t.Fatal(got, err)
	}
}
