// Command reconciler resolves the calls whose outcome is unknown.
package main

import (
	"os"

	"github.com/leasehold/leasehold/pkg/runner"

	"example.com/checkout/orders"
)

func main() { os.Exit(runner.Reconciler(orders.Program())) }
