package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

var errNoQuote = errors.New("no quote")

// checkout pays each item once, by one of several steps. Which one depends on a flaky quote, on
// a rejection, and on the release that the worker runs. The part of a step id before the colon
// names the business intent.
func checkout(ctx context.Context, r *workflow.Run, in struct{ Steps []struct{ ID, Tool string } }) (any, error) {
	for _, item := range in.Steps {
		price, err := workflow.Do(ctx, r, protocol.StepID("quote-"+item.ID), func(context.Context) (int, error) {
			if rand.IntN(2) == 0 {
				return 0, errNoQuote
			}
			return rand.IntN(100), nil
		})
		way := "quoted"
		if errors.Is(err, errNoQuote) {
			way, price = "list", 100
		}
		for _, method := range []string{"card", "wallet"} {
			// A careless deploy renames the steps.
			step := protocol.StepID(fmt.Sprintf("%s:%s-%s-%s", item.ID, way, method, os.Getenv("CHAOS_RELEASE")))
			_, err = workflow.Tool[any, json.RawMessage]{Name: item.Tool}.Call(ctx, r, step, map[string]string{"item": item.ID, "method": method, "amount": fmt.Sprint(price)})
			if _, rejected := errors.AsType[*workflow.CallError](err); !rejected {
				break
			}
		}
		if err != nil {
			return nil, err
		}
	}
	return len(in.Steps), nil
}
