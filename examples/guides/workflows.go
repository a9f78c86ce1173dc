package main

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

var checkout = workflow.Define("checkout",
	func(ctx context.Context, run *workflow.Run, order Order) (string, error) {
		if _, err := charge.Call(ctx, run, "pay", order); err != nil {
			return "", err
		}
		return ship.Call(ctx, run, "ship", order)
	})

func welcome(ctx context.Context, run *workflow.Run, address string) (json.RawMessage, error) {
	return mail.Call(ctx, run, "greet", map[string]string{"to": address})
}

func buy(ctx context.Context, run *workflow.Run, item string) (string, error) {
	cents, err := workflow.Do(ctx, run, "price", func(ctx context.Context) (int, error) {
		return provider.Price(ctx, item)
	})
	if err != nil {
		return "", err
	}
	return charge.Call(ctx, run, "pay", Order{ID: string(run.TaskID()), Cents: cents})
}

func crawl(ctx context.Context, run *workflow.Run, urls []string) ([]int, error) {
	policy := workflow.Policy{Attempts: 5, Backoff: 2 * time.Second, Concurrency: 4}
	return workflow.Map(ctx, run, "page", policy, urls, func(ctx context.Context, url string) (int, error) {
		workflow.Progress(ctx, "reading "+url)
		return provider.PageSize(ctx, url)
	})
}

func shipAll(ctx context.Context, run *workflow.Run, orders []Order) ([]string, error) {
	var calls []workflow.Future[string]
	for _, order := range orders {
		calls = append(calls, ship.Start(ctx, run, workflow.SafeID("ship-"+order.ID), order))
	}
	return workflow.All(ctx, run, calls...)
}

func trial(ctx context.Context, run *workflow.Run, order Order) (string, error) {
	if err := workflow.Publish(ctx, run, "started", "status", "on trial"); err != nil {
		return "", err
	}
	if err := run.Sleep(ctx, "trial", 14*24*time.Hour); err != nil {
		return "", err
	}
	return charge.Call(ctx, run, "pay", order)
}

func collect(ctx context.Context, run *workflow.Run, order Order) (string, error) {
	limited, cancel := workflow.WithTimeout(ctx, run, "card-limit", time.Hour)
	defer cancel()
	payment, err := charge.Call(limited, run, "card", order)
	if errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, workflow.ErrMayTakeEffect) {
		return transfer.Call(ctx, run, "transfer", Transfer{Invoice: order.ID})
	}
	return payment, err
}

func shipOrRefund(ctx context.Context, run *workflow.Run, order Order) (string, error) {
	if _, err := charge.Call(ctx, run, "pay", order); err != nil {
		return "", err
	}
	parcel, err := ship.Call(ctx, run, "ship", order)
	if _, refused := errors.AsType[*workflow.CallError](err); refused {
		return "refunded", run.Compensate(ctx, "pay")
	}
	return parcel, err
}

func payInvoice(ctx context.Context, run *workflow.Run, invoice string) (string, error) {
	return workflow.Reuse(transfer.Call(ctx, run, "pay", Transfer{Invoice: invoice}))
}

func shipChecked(ctx context.Context, run *workflow.Run, order Order) (string, error) {
	checked := ship
	if order.Cents > 10_000 {
		checked.Hold = workflow.HoldApproval
	}
	return checked.Call(ctx, run, "ship", order)
}

func shipWhenPaid(ctx context.Context, run *workflow.Run, orderID string) (string, error) {
	cents, err := workflow.Signal[int]("paid").Receive(ctx, run, "payment")
	if err != nil {
		return "", err
	}
	return ship.Call(ctx, run, "ship", Order{ID: orderID, Cents: cents})
}

func review(ctx context.Context, run *workflow.Run, orderID string) (bool, error) {
	ctx, cancel := workflow.WithTimeout(ctx, run, "limit", 48*time.Hour)
	defer cancel()
	accepted, err := workflow.Signal[bool]("decision").Ask(ctx, run, "review", "Accept order "+orderID+"?").Get(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		return false, nil
	}
	return accepted, err
}

func remind(ctx context.Context, run *workflow.Run, address string) (int, error) {
	paid := workflow.Signal[int]("paid").Next(ctx, run, "payment")
	first, err := workflow.First(ctx, run, "race", paid, workflow.Timer(ctx, run, "patience", 24*time.Hour))
	if first == "patience" {
		_, err = mail.Call(ctx, run, "reminder", map[string]string{"to": address})
	}
	if err != nil {
		return 0, err
	}
	return paid.Get(ctx)
}

func batch(ctx context.Context, run *workflow.Run, orders []Order) ([]string, error) {
	var children []workflow.Future[string]
	for _, order := range orders {
		children = append(children, checkout.Start(ctx, run, workflow.SafeID("order-"+order.ID), order))
	}
	return workflow.All(ctx, run, children...)
}

var packer = workflow.Define("packer", func(ctx context.Context, run *workflow.Run, order Order) (string, error) {
	if err := workflow.Signal[int]("quote").SendToParent(ctx, run, "offer", order.Cents); err != nil {
		return "", err
	}
	accepted, err := workflow.Signal[bool]("accepted").Receive(ctx, run, "answer")
	if err != nil || !accepted {
		return "declined", err
	}
	return ship.Call(ctx, run, "ship", order)
})

func shipIfCheap(ctx context.Context, run *workflow.Run, order Order) (string, error) {
	child := packer.Start(ctx, run, "packer", order)
	quote := workflow.Signal[int]("quote").Next(ctx, run, "quote")
	if first, err := workflow.First(ctx, run, "race", quote, child); err != nil {
		return "", err
	} else if first == "packer" {
		return child.Get(ctx) // it has ended without an offer
	}
	cents, err := quote.Get(ctx)
	if err != nil {
		return "", err
	}
	if err := workflow.Signal[bool]("accepted").SendToChild(ctx, run, "decide", "packer", cents < 1000); err != nil {
		return "", err
	}
	return child.Get(ctx)
}

var share = workflow.Define("share", func(ctx context.Context, run *workflow.Run, order Order) (string, error) {
	return charge.WithInheritedUndo(refund).Call(ctx, run, "pay", order)
})

func splitBill(ctx context.Context, run *workflow.Run, orders []Order) ([]string, error) {
	var children []workflow.Future[string]
	for _, order := range orders {
		children = append(children, share.Start(ctx, run, workflow.SafeID("share-"+order.ID), order))
	}
	return workflow.AllOrError(ctx, run, "shares", children...)
}

func countFailures(ctx context.Context, run *workflow.Run, orders []Order) (int, error) {
	var children []workflow.Future[string]
	for _, order := range orders {
		children = append(children, checkout.Start(ctx, run, workflow.SafeID("order-"+order.ID), order))
	}
	failures := 0
	for _, child := range children {
		_, err := child.Get(ctx)
		if _, failed := errors.AsType[*workflow.ChildError](err); failed {
			failures++
		} else if err != nil {
			return 0, err
		}
	}
	return failures, nil
}

func triage(ctx context.Context, run *workflow.Run, ticket string) (agent.Output, error) {
	return agent.Child.Call(ctx, run, "ask", agent.Input{Model: "main", Prompt: ticket})
}

func account(ctx context.Context, run *workflow.Run, balance int) (int, error) {
	cents, err := workflow.Signal[int]("deposit").Receive(ctx, run, "deposit")
	if err != nil || cents == 0 {
		return balance, err
	}
	return 0, workflow.ContinueAsNew(balance + cents)
}

func report(ctx context.Context, run *workflow.Run, region string) (int, error) {
	return workflow.Do(ctx, run, "sales", func(ctx context.Context) (int, error) {
		return provider.Sales(ctx, region)
	})
}

func renew(ctx context.Context, run *workflow.Run, order Order) (string, error) {
	patched, err := run.Patched(ctx, "use-transfer")
	if err != nil {
		return "", err
	}
	if patched {
		return transfer.Call(ctx, run, "transfer", Transfer{Invoice: order.ID})
	}
	return charge.Call(ctx, run, "pay", order)
}

func rent(ctx context.Context, run *workflow.Run, deposit Order) (string, error) {
	if _, err := charge.Call(ctx, run, "deposit", deposit); err != nil {
		return "", err
	}
	if err := run.Sleep(ctx, "rental", 7*24*time.Hour); err != nil {
		return "", err
	}
	return "returned", run.Compensate(ctx, "deposit")
}

var addItem = workflow.Signal[workflow.Request[int]]("add")

func cart(ctx context.Context, run *workflow.Run, total int) (int, error) {
	request, err := addItem.Receive(ctx, run, "item")
	if err != nil {
		return 0, err
	}
	total += request.Data
	if err := workflow.Publish(ctx, run, "total", request.ReplyTo, total); err != nil {
		return 0, err
	}
	return 0, workflow.ContinueAsNew(total)
}
