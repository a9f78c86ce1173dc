// Package command provides the full `leasehold` command with your own workflows and tools linked
// in:
//
//	func main() { // main.go of your own module
//		p := runner.Builtins()
//		p.Tools = append(p.Tools, ticket.Factory())
//		os.Exit(command.Main(p))
//	}
//
// The program takes the same arguments, configuration and signals as the stock one.
// `process worker`, `process dispatcher` and `process reconciler` run the three roles. `dev` runs
// all of them on a private PostgreSQL, and `config validate` knows your kinds of tool.
//
// The binary is large, and it can download and start PostgreSQL. For deployment, prefer package
// runner with one main for each role.
package command

import (
	"os"

	"github.com/leasehold/leasehold/internal/cli"
	"github.com/leasehold/leasehold/pkg/runner"
)

// Main runs the command in the program's arguments and returns the exit code. It handles signals,
// so call it once, from main.
func Main(p runner.Program) int {
	ctx, stop := cli.SignalContext(os.Args[1:])
	defer stop()
	return cli.Main(ctx, os.Args[1:], cli.Streams{In: os.Stdin, Out: os.Stdout, Err: os.Stderr}, p)
}
