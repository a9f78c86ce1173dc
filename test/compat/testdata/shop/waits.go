package shop

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/leasehold/leasehold/pkg/workflow"
)

// shortWait is the length of the timer and the timeout that end while no worker runs.
const shortWait = 15 * time.Second

// selecting finishes a Select that a signal wins, and waits in another for a held call.
var selecting = workflow.Define("selecting", func(ctx context.Context, run *workflow.Run, _ struct{}) (string, error) {
	amount := deposit.Next(ctx, run, "amount")
	first, err := workflow.Select(ctx, run, "first",
		held.Start(ctx, run, "loser", intentOf(run, "loser")), amount, workflow.Timer(ctx, run, "first-limit", century))
	if err != nil {
		return "", err
	}
	cents, err := amount.Get(ctx)
	if err != nil {
		return "", err
	}
	call := held.Start(ctx, run, "call", intentOf(run, "call"))
	second, err := workflow.Select(ctx, run, "second",
		proceed.Next(ctx, run, "manual"), workflow.Timer(ctx, run, "second-limit", century), call)
	if err != nil {
		return "", err
	}
	paid, err := call.Get(ctx)
	return fmt.Sprintf("%s %d %s %s", first.Winner, cents, second.Winner, paid.ID), err
})

// timer selects between proceed and a short timer.
var timer = workflow.Define("timer", func(ctx context.Context, run *workflow.Run, _ struct{}) (string, error) {
	first, err := workflow.Select(ctx, run, "first", proceed.Next(ctx, run, "signal"), workflow.Timer(ctx, run, "timer", shortWait))
	if err != nil {
		return "", err
	}
	return string(first.Winner), effect(ctx, run, string(first.Winner)+"-won")
})

// timeouts handles the timeout of a signal, and then waits under a long one.
var timeouts = workflow.Define("timeouts", func(ctx context.Context, run *workflow.Run, _ struct{}) (string, error) {
	short, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	if _, err := deposit.Receive(short, run, "missed"); !errors.Is(err, context.DeadlineExceeded) {
		return "", unexpected(err)
	}
	long, cancel := context.WithTimeout(ctx, century)
	defer cancel()
	data, err := pause(long, run, "reminder", "close")
	if err != nil {
		return "", err
	}
	late, err := deposit.Receive(long, run, "late")
	return fmt.Sprintf("%s %d", data, late), err
})

// expiring waits for proceed under a short timeout.
var expiring = workflow.Define("expiring", func(ctx context.Context, run *workflow.Run, _ struct{}) (string, error) {
	short, cancel := context.WithTimeout(ctx, shortWait)
	defer cancel()
	if _, err := proceed.Receive(short, run, "proceed"); !errors.Is(err, context.DeadlineExceeded) {
		return "", unexpected(err)
	}
	return "expired", effect(ctx, run, "expired")
})

// futures joins a call that is sent, a held call, a cancelled call, a timer and a signal. The
// requests have random tokens, so a worker that runs a local step again is blocked.
var futures = workflow.Define("futures", func(ctx context.Context, run *workflow.Run, _ struct{}) (string, error) {
	requests, err := workflow.Map(ctx, run, "request", workflow.Policy{}, []string{"sent", "held"},
		func(_ context.Context, name string) (intent, error) {
			return intent{intentOf(run, name).Task, rand.Text()}, nil
		})
	if err != nil {
		return "", err
	}
	sent, approved := quick.Start(ctx, run, "sent", requests[0]), held.Start(ctx, run, "held", requests[1])
	dropped := held.Start(ctx, run, "dropped", intentOf(run, "dropped"))
	if err := dropped.Cancel(ctx); err != nil {
		return "", err
	}
	signal := proceed.Next(ctx, run, "proceed")
	if err := workflow.Join(ctx, run, sent, approved, dropped, signal, workflow.Timer(ctx, run, "timer", time.Millisecond)); err != nil {
		return "", err
	}
	var refused *workflow.CallError
	if _, err := dropped.Get(ctx); !errors.As(err, &refused) {
		return "", unexpected(err)
	}
	receipts, err := workflow.All(ctx, run, sent, approved)
	if err != nil {
		return "", err
	}
	data, err := signal.Get(ctx)
	return strings.Join([]string{receipts[0].ID, receipts[1].ID, data}, " "), err
})
