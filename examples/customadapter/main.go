// Command tickets is the leasehold command with an additional kind of tool.
package main

import (
	"os"

	"github.com/leasehold/leasehold/pkg/command"
	"github.com/leasehold/leasehold/pkg/runner"

	"example.com/tickets/ticket"
)

func main() {
	p := runner.Builtins()
	p.Tools = append(p.Tools, ticket.Factory())
	os.Exit(command.Main(p))
}
