// Command guideapp is the leasehold command with the workflows that the guides' commands refer to.
package main

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/leasehold/leasehold/pkg/command"
	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func main() {
	p := runner.Builtins()
	p.Workflows = append(p.Workflows,
		workflow.Define("order", order), workflow.Define("payroll", payroll), shipment,
		workflow.Define("import", awaitApproval), workflow.Define("refund", awaitApproval), workflow.Define("report", report),
		workflow.Define("checkout", checkout), workflow.Define("trial", trial), reminder)
	os.Exit(command.Main(p))
}

// call sends the task's id as the request, so that the service's log tells the tasks apart.
func call(ctx context.Context, run *workflow.Run, step workflow.StepID, tool string) error {
	_, err := workflow.Tool[workflow.TaskID, struct{ ID string }]{Name: tool}.Call(ctx, run, step, run.TaskID())
	return err
}

// order charges and ships. With alert, a call follows a refused shipment, which makes that step unclear.
func order(ctx context.Context, run *workflow.Run, alert bool) (string, error) {
	if err := call(ctx, run, "charge", "charge"); err != nil {
		return "", err
	}
	err := call(ctx, run, "ship", "ship")
	if err != nil && alert {
		err = errors.Join(err, call(ctx, run, "alert", "alert"))
	}
	return "shipped", err
}

// payroll collects its errors, so a failed step is unclear.
func payroll(ctx context.Context, run *workflow.Run, _ struct{}) (string, error) {
	ann := call(ctx, run, "pay-ann", "pay")
	bob := call(ctx, run, "pay-bob", "pay")
	_, err := shipment.Call(ctx, run, "ship", struct{}{})
	return "paid", errors.Join(ann, bob, err)
}

var shipment = workflow.Define("shipment", func(ctx context.Context, run *workflow.Run, _ struct{}) (string, error) {
	return "shipped", errors.Join(call(ctx, run, "label", "ship"), call(ctx, run, "alert", "alert"))
})

func awaitApproval(ctx context.Context, run *workflow.Run, _ any) (int, error) {
	return workflow.Signal[int]("approved").Receive(ctx, run, "approval")
}

// checkout charges and waits. The next release, which the variable EDITED selects, charges more.
func checkout(ctx context.Context, run *workflow.Run, cents int) (int, error) {
	if os.Getenv("EDITED") != "" {
		cents++
	}
	charge := workflow.Tool[map[string]int, struct{}]{Name: "charge"}
	if _, err := charge.Call(ctx, run, "charge", map[string]int{"cents": cents}); err != nil {
		return 0, err
	}
	return awaitApproval(ctx, run, "")
}

func report(_ context.Context, _ *workflow.Run, region string) (string, error) {
	return "sales in " + region, nil
}

func trial(ctx context.Context, run *workflow.Run, _ struct{}) (string, error) {
	return reminder.Call(ctx, run, "remind", struct{}{})
}

var reminder = workflow.Define("reminder", func(ctx context.Context, run *workflow.Run, _ struct{}) (string, error) {
	if err := run.Sleep(ctx, "wait", time.Hour); err != nil {
		return "", err
	}
	return "reminded", call(ctx, run, "mail", "mail")
})
