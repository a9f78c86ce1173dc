package main

import (
	"cmp"
	"context"

	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/test/python/internal/deploy"
)

// The Go types for each [deploy.Quote].
type (
	plainQuote struct {
		Value string `json:"value"`
	}
	widerQuote struct {
		Value  string `json:"value"`
		Source string `json:"source"`
	}
	renamedQuote struct {
		Amount string `json:"amount"`
	}
	aliasedQuote struct {
		Amount string `json:"amount"`
		Value  string `json:"value,omitempty"`
	}
)

// quote runs a local step with the result type q, and returns its price.
func quote(ctx context.Context, run *workflow.Run, q deploy.Quote, task string, s deploy.Step) (string, error) {
	switch q {
	case deploy.WiderQuote:
		got, err := readAs(ctx, run, task, s, func(price string) widerQuote { return widerQuote{price, "list"} })
		return got.Value, err
	case deploy.RenamedQuote:
		got, err := readAs(ctx, run, task, s, func(price string) renamedQuote { return renamedQuote{price} })
		return got.Amount, err
	case deploy.AliasedQuote:
		got, err := readAs(ctx, run, task, s, func(price string) aliasedQuote { return aliasedQuote{Amount: price} })
		return cmp.Or(got.Amount, got.Value), err
	case deploy.PlainQuote:
	}
	got, err := readAs(ctx, run, task, s, func(price string) plainQuote { return plainQuote{price} })
	return got.Value, err
}

func readAs[T plainQuote | widerQuote | renamedQuote | aliasedQuote](
	ctx context.Context, run *workflow.Run, task string, s deploy.Step, wrap func(price string) T,
) (T, error) {
	return workflow.Do(ctx, run, workflow.StepID(s.ID), func(ctx context.Context) (T, error) {
		price, err := read(ctx, task, s.Name)
		return wrap(price), err
	})
}
