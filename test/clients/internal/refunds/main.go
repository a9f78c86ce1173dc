// Command refunds is the leasehold command with a workflow that offers a refund, and pays it if the offer is accepted.
// It also has a chat.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/leasehold/leasehold/pkg/command"
	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/workflow"
)

const fee = 100

var (
	accept = workflow.Signal[bool]("accept")
	pay    = workflow.Tool[map[string]int, json.RawMessage]{Name: "refund"}
)

func refund(ctx context.Context, run *workflow.Run, price int) (int, error) {
	amount := price - fee
	if err := workflow.Publish(ctx, run, "offer", "quote", amount); err != nil {
		return 0, err
	}
	accepted, err := accept.Receive(ctx, run, "accept")
	if err != nil {
		return 0, err
	}
	if !accepted {
		return 0, workflow.Fail(errors.New("the offer was declined"))
	}
	_, err = pay.Call(ctx, run, "refund", map[string]int{"amount": amount})
	return amount, err
}

// chat answers each message with its number and text, after a pause in which a worker can die.
func chat(ctx context.Context, run *workflow.Run, answered int) (int, error) {
	request, err := workflow.Signal[workflow.Request[string]]("say").Receive(ctx, run, "message")
	if err != nil || request.Data == "" {
		return answered, err
	}
	if err := run.Sleep(ctx, "think", 100*time.Millisecond); err != nil {
		return 0, err
	}
	if err := workflow.Publish(ctx, run, "answer", request.ReplyTo, fmt.Sprint(answered+1, " ", request.Data)); err != nil {
		return 0, err
	}
	return 0, workflow.ContinueAsNew(answered + 1)
}

func main() {
	p := runner.Builtins()
	p.Workflows = append(p.Workflows, workflow.Define("refund", refund), workflow.Define("chat", chat))
	os.Exit(command.Main(p))
}
