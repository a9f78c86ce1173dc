package shop

import (
	"context"
	"fmt"

	"github.com/leasehold/leasehold/pkg/workflow"
)

const news = workflow.Signal[int]("news")

// reporter sends two signals, and then waits for proceed twice.
var reporter = workflow.Define("reporter", func(ctx context.Context, run *workflow.Run, _ int) (string, error) {
	for n := 1; n <= 2; n++ {
		if err := news.SendToParent(ctx, run, workflow.StepID(fmt.Sprint("tell", n)), n); err != nil {
			return "", err
		}
	}
	if _, err := proceed.Receive(ctx, run, "first"); err != nil {
		return "", err
	}
	return proceed.Receive(ctx, run, "second")
})

// editor receives one signal at once, and the others when its child has ended.
var editor = workflow.Define("editor", func(ctx context.Context, run *workflow.Run, _ int) ([]int, error) {
	child := reporter.Start(ctx, run, "reporter", 0)
	if _, err := proceed.Receive(ctx, run, "proceed"); err != nil {
		return nil, err
	}
	first, err := news.Receive(ctx, run, "news")
	if err != nil {
		return nil, err
	}
	if _, err := child.Get(ctx); err != nil {
		return nil, err
	}
	for got := []int{first}; ; {
		n, ok, err := news.TryReceive(ctx, run, workflow.StepID(fmt.Sprint("news", len(got))))
		if !ok {
			return got, err
		}
		got = append(got, n)
	}
})
