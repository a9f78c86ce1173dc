// Command eino is the leasehold command with a durable Eino agent linked in.
package main

import (
	"context"
	"fmt"
	"os"

	"github.com/leasehold/leasehold/pkg/command"
	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/pkg/workflow"
)

type Refund struct {
	Customer string `json:"customer"`
	Order    int    `json:"order"`
}

var refund = functool.Define("refund", functool.Options{Approval: true}, func(_ context.Context, r Refund) (string, error) {
	log, err := os.OpenFile("refunds.log", os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return "", err
	}
	defer log.Close()
	_, err = fmt.Fprintln(log, r.Customer, r.Order)
	return fmt.Sprintf("Order %d is refunded.", r.Order), err
})

func main() {
	p := runner.Builtins()
	p.Workflows = append(p.Workflows, workflow.Define("chat", chat))
	p.Tools = append(p.Tools, refund.Factory())
	os.Exit(command.Main(p))
}
