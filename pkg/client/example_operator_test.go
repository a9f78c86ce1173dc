package client_test

import (
	"context"
	"fmt"
	"os"

	"github.com/leasehold/leasehold/pkg/client"
	"github.com/leasehold/leasehold/pkg/store"
)

func operatorClient() *client.Client {
	c, err := client.New("https://console.example.org", client.WithToken(os.Getenv("LEASEHOLD_TOKEN")))
	if err != nil {
		panic(err)
	}
	return c
}

func ExampleClient_RunSteps() {
	ctx, c := context.Background(), operatorClient()
	task, err := c.GetTask(ctx, "order-1")
	if err != nil {
		panic(err)
	}
	page, err := c.RunSteps(ctx, task.ActiveRunID, store.StepQuery{Status: store.StepFailed})
	if err != nil {
		panic(err)
	}
	for _, step := range page.Steps {
		fmt.Println(step.StepID, step.Error)
	}
}

func ExampleClient_ApplyBulk() {
	ctx, c := context.Background(), operatorClient()
	r := store.BulkRequest{Action: store.BulkRetry, Filter: store.RunQuery{Workflow: "order"}, Actor: client.Actor{Reason: "the provider is back"}}
	for {
		batch, err := c.ApplyBulk(ctx, r)
		if err != nil {
			panic(err)
		}
		for _, item := range batch.Items {
			fmt.Println(item.TaskID, item.Outcome, item.Error)
		}
		r.Filter.After = batch.Next
		if batch.Next.IsZero() {
			return
		}
	}
}

func ExampleClient_Operations() {
	for o, err := range operatorClient().Operations(context.Background(), store.OperationQuery{Status: "unknown"}) {
		if err != nil {
			panic(err)
		}
		fmt.Println(o.OperationID, o.Attention)
	}
}
