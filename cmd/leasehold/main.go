// Command leasehold is the operator's CLI. To build it with your own tools and workflows, see
// package command.
package main

import (
	"os"

	"github.com/leasehold/leasehold/pkg/command"
	"github.com/leasehold/leasehold/pkg/runner"
)

func main() { os.Exit(command.Main(runner.Builtins())) }
