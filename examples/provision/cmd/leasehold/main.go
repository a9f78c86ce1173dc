// Command leasehold is the CLI with the example's code linked in. It also runs each role.
package main

import (
	"os"

	"github.com/leasehold/leasehold/pkg/command"

	"example.com/provision/machines"
)

func main() { os.Exit(command.Main(machines.Program())) }
