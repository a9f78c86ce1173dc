package workflow_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

// The response is lost, and a query finds the charge a minute later. The workflow sees no error.
func ExampleTool_Call_lostResponse() {
	pay := workflow.Define("pay", func(ctx context.Context, run *workflow.Run, cents int) (string, error) {
		return workflow.Tool[int, string]{Name: "charge"}.Call(ctx, run, "charge", cents)
	})

	env := workflowtest.New(exampleT{})
	env.FuncTools = true // a stub's error leaves the outcome unknown
	workflowtest.Stub(env, "charge", func(cents int) (string, error) {
		fmt.Println("charged", cents)
		return "", errors.New("connection reset")
	})
	workflowtest.Reconcile(env, "charge", time.Minute, func(int) (string, error) { return "ch_1", nil })
	fmt.Println(workflowtest.Run(env, pay, 500))
	// Output:
	// charged 500
	// ch_1 <nil>
}

// A large refund is not sent until an operator approves it.
func ExampleTool_approval() {
	repay := workflow.Define("repay", func(ctx context.Context, run *workflow.Run, cents int) (string, error) {
		refund := workflow.Tool[int, string]{Name: "refund"}
		if cents > 10_000 {
			refund.Hold = workflow.HoldApproval
		}
		return refund.Call(ctx, run, "refund", cents)
	})

	env := workflowtest.New(exampleT{})
	workflowtest.Stub(env, "refund", func(int) (string, error) { return "re_1", nil })
	env.Approve("refund")
	fmt.Println(workflowtest.Run(env, repay, 25_000))
	// Output: re_1 <nil>
}

// A rejected charge has had no effect, so it is safe to send an invoice instead.
func ExampleCallError() {
	pay := workflow.Define("pay", func(ctx context.Context, run *workflow.Run, cents int) (string, error) {
		receipt, err := workflow.Tool[int, string]{Name: "charge"}.Call(ctx, run, "charge", cents)
		var rejected *workflow.CallError
		if errors.As(err, &rejected) {
			return workflow.Tool[int, string]{Name: "invoice"}.Call(ctx, run, "invoice", cents)
		}
		return receipt, err
	})

	env := workflowtest.New(exampleT{})
	workflowtest.Stub(env, "charge", func(int) (string, error) { return "", errors.New("card declined") })
	workflowtest.Stub(env, "invoice", func(int) (string, error) { return "invoice-1", nil })
	fmt.Println(workflowtest.Run(env, pay, 500))
	// Output: invoice-1 <nil>
}

// The tool has once_within, so the second refund is not sent. It gets the result of the first.
func ExampleReuse() {
	refund := workflow.Tool[string, string]{Name: "refund"}
	repay := workflow.Define("repay", func(ctx context.Context, run *workflow.Run, charge string) (string, error) {
		if _, err := refund.Call(ctx, run, "first", charge); err != nil {
			return "", err
		}
		return workflow.Reuse(refund.Call(ctx, run, "second", charge))
	})

	env := workflowtest.New(exampleT{})
	env.OnceWithin("refund", "", 24*time.Hour)
	workflowtest.Stub(env, "refund", func(charge string) (string, error) {
		fmt.Println("refunded", charge)
		return "re_1", nil
	})
	fmt.Println(workflowtest.Run(env, repay, "ch_1"))
	// Output:
	// refunded ch_1
	// re_1 <nil>
}

// The run fails after its charge, so the charge is refunded.
func ExampleCompensation() {
	type receipt struct {
		ID string `json:"id"`
	}
	charge := workflow.Tool[int, receipt]{
		Name: "charge",
		Compensate: &workflow.Compensation{
			Tool:    "refund",
			Request: map[string]map[string]string{"id": {"$ref": "result#/id"}},
		},
	}
	buy := workflow.Define("buy", func(ctx context.Context, run *workflow.Run, cents int) (string, error) {
		if _, err := charge.Call(ctx, run, "pay", cents); err != nil {
			return "", err
		}
		return "", workflow.Fail(errors.New("out of stock"))
	})

	env := workflowtest.New(exampleT{})
	workflowtest.Stub(env, "charge", func(int) (receipt, error) { return receipt{ID: "ch_1"}, nil })
	workflowtest.Stub(env, "refund", func(r receipt) (string, error) {
		fmt.Println("refunded", r.ID)
		return "re_1", nil
	})
	_, err := workflowtest.Run(env, buy, 500)
	fmt.Println(err)
	// Output:
	// refunded ch_1
	// out of stock
}
