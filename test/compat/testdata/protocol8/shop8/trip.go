package main

import (
	"context"

	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/pkg/workflow"
)

var book = functool.Define("book", functool.Options{}, post)

const proceed = workflow.Signal[string]("proceed")

// trip has an effect of its own, and waits for a leg.
var trip = workflow.Define("trip", func(ctx context.Context, run *workflow.Run, name string) (string, error) {
	if _, err := book.WithUndo(undo).Call(ctx, run, "deposit", intent{name + "/deposit"}); err != nil {
		return "", err
	}
	return leg.Call(ctx, run, "leg", name)
})

// leg succeeds after a signal. Only the undo of its seat is inherited.
var leg = workflow.Define("leg", func(ctx context.Context, run *workflow.Run, name string) (string, error) {
	if _, err := book.WithInheritedUndo(undo).Call(ctx, run, "seat", intent{name + "/seat"}); err != nil {
		return "", err
	}
	if _, err := book.WithUndo(undo).Call(ctx, run, "meal", intent{name + "/meal"}); err != nil {
		return "", err
	}
	return proceed.Receive(ctx, run, "proceed")
})
