// Command leasehold is the CLI with the shop's code linked in, which `dev`, `run check` and `failover audit` need.
package main

import (
	"os"

	"github.com/leasehold/leasehold/pkg/command"

	"example.com/checkout/orders"
)

func main() { os.Exit(command.Main(orders.Program())) }
