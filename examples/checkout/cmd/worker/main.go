// Command worker runs the workflows. It needs neither Stripe's key nor the shop's database.
package main

import (
	"os"

	"github.com/leasehold/leasehold/pkg/runner"

	"example.com/checkout/orders"
)

func main() { os.Exit(runner.Worker(orders.Program())) }
