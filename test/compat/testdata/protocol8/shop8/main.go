// Command shop8 is a user's `leasehold` command, written for the API of fe35c2b7. It is built against that
// release and the working tree. Do not adapt it to later API changes.
package main

import (
	"os"

	"github.com/leasehold/leasehold/pkg/command"
	"github.com/leasehold/leasehold/pkg/runner"
)

func main() {
	p := runner.Builtins()
	p.Workflows = append(p.Workflows, support, rendering, trip, leg)
	p.Tools = append(p.Tools, wire.Factory(), render.Factory(), book.Factory(), undo.Factory())
	os.Exit(command.Main(p))
}
