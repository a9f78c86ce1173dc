// Command dispatcher calls the tools.
package main

import (
	"os"

	"github.com/leasehold/leasehold/pkg/runner"

	"example.com/checkout/orders"
)

func main() { os.Exit(runner.Dispatcher(orders.Program())) }
