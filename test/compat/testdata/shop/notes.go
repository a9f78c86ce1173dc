package shop

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/pkg/workflow"
)

var errSoldOut = errors.New("sold out")

type quotaError struct{ Left int }

func (*quotaError) Error() string { return "over quota" }

// unexpected is for a step that should have ended with another error. It passes on a *workflow.Stopped.
func unexpected(err error) error {
	return cmp.Or(err, workflow.Fail(errors.New("the step succeeded")))
}

// handled goes on after a failed step, a step that was retried and a rejected call. The steps fail
// only the first time.
var handled = workflow.Define("handled", func(ctx context.Context, run *workflow.Run, _ struct{}) (string, error) {
	failOnce := func(name string) func(context.Context) (string, error) {
		return func(context.Context) (string, error) {
			if firstTime(name) {
				return "", fmt.Errorf("%w: %w", errSoldOut, &quotaError{Left: 3})
			}
			return name, nil
		}
	}
	var quota *quotaError
	_, failure := workflow.Do(ctx, run, "quote", failOnce("quote"))
	if !errors.Is(failure, errSoldOut) || !errors.As(failure, &quota) {
		return "", unexpected(failure)
	}
	retried, err := workflow.Step(ctx, run, "stock", workflow.Policy{Attempts: 2, Backoff: time.Millisecond}, failOnce("stock"))
	if err != nil {
		return "", err
	}
	var rejected *workflow.CallError
	if _, err := (workflow.Tool[intent, receipt]{Name: "missing"}).Call(ctx, run, "card", intentOf(run, "card")); !errors.As(err, &rejected) {
		return "", unexpected(err)
	}
	data, err := pause(ctx, run, "invoice", "close")
	return fmt.Sprintf("%v, %d left, %s, %s", failure, quota.Left, retried, data), err
})

// patched stands for two versions of a workflow. It lacks the patch while the site has the file "unpatched".
var patched = workflow.Define("patched", func(ctx context.Context, run *workflow.Run, _ struct{}) (string, error) {
	method := "card"
	if !siteHas("unpatched") {
		useWallet, err := run.Patched(ctx, "use-wallet")
		if err != nil {
			return "", err
		}
		if useWallet {
			method = "wallet"
		}
	}
	_, err := pause(ctx, run, method, "close")
	return method, err
})
