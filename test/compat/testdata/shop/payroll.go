package shop

import (
	"context"
	"errors"

	"github.com/leasehold/leasehold/pkg/workflow"
)

// payroll pays everyone, and collects the errors. A retry cannot tell that the later payments do not depend on a failed one.
var payroll = workflow.Define("payroll", func(ctx context.Context, run *workflow.Run, names []string) (int, error) {
	var errs []error
	for _, name := range names {
		_, err := workflow.Tool[intent, receipt]{Name: "wage"}.Call(ctx, run, workflow.StepID("pay-"+name), intentOf(run, name))
		errs = append(errs, err)
	}
	return len(names), errors.Join(errs...)
})
