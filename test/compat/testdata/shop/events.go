package shop

import (
	"context"
	"errors"
	"fmt"

	"github.com/leasehold/leasehold/pkg/workflow"
)

const deposit = workflow.Signal[int]("deposit")

// signals receives one deposit before its question, and two after it.
var signals = workflow.Define("signals", func(ctx context.Context, run *workflow.Run, _ struct{}) (string, error) {
	first, err := deposit.Receive(ctx, run, "first")
	if err != nil {
		return "", err
	}
	if err := effect(ctx, run, fmt.Sprint("credit-", first)); err != nil {
		return "", err
	}
	answer, err := proceed.Ask(ctx, run, "review", "Proceed?").Get(ctx)
	if err != nil {
		return "", err
	}
	rest, err := workflow.All(ctx, run, deposit.Next(ctx, run, "second"), deposit.Next(ctx, run, "third"))
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("%d %s %d", first, answer, rest), effect(ctx, run, "close")
})

// parent has a child that succeeds, one that fails and one that it cancels. Then it waits for two more.
var parent = workflow.Define("parent", func(ctx context.Context, run *workflow.Run, _ struct{}) (string, error) {
	opened, err := continued.Call(ctx, run, "succeeds", account{Balance: 40})
	if err != nil {
		return "", err
	}
	var failed, cancelled *workflow.ChildError
	if _, err := workflow.Child[int, string]("gated").Call(ctx, run, "fails", 1); !errors.As(err, &failed) {
		return "", unexpected(err)
	}
	unwanted := signals.Start(ctx, run, "cancelled", struct{}{})
	if err := unwanted.Cancel(ctx); err != nil {
		return "", err
	}
	if _, err := unwanted.Get(ctx); !errors.As(err, &cancelled) {
		return "", unexpected(err)
	}
	results, err := workflow.All(ctx, run, gated.Start(ctx, run, "left", struct{}{}), gated.Start(ctx, run, "right", struct{}{}))
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("%d %s %s %s", opened, failed.Status, cancelled.Status, results), effect(ctx, run, "close")
})

type account struct{ Rounds, Balance int }

// continued takes one deposit in each run. The last but one waits for proceed.
var continued = workflow.Define("continued", func(ctx context.Context, run *workflow.Run, a account) (int, error) {
	if a.Rounds == 0 {
		return a.Balance, nil
	}
	amount, err := deposit.Receive(ctx, run, "deposit")
	if err != nil {
		return 0, err
	}
	if err := effect(ctx, run, fmt.Sprint("balance-", a.Balance+amount)); err != nil {
		return 0, err
	}
	if a.Rounds == 2 {
		if _, err := proceed.Receive(ctx, run, "proceed"); err != nil {
			return 0, err
		}
	}
	return 0, workflow.ContinueAsNew(account{a.Rounds - 1, a.Balance + amount})
})
