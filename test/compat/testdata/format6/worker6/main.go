// Command worker6 is a user's worker for journal formats 1 to 6. Formats 5 and 6 are those of the built-in agent.
package main

import (
	"os"
	"slices"

	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/test/compat/testdata/format1"
	"github.com/leasehold/leasehold/test/compat/testdata/format2"
	"github.com/leasehold/leasehold/test/compat/testdata/format3"
	"github.com/leasehold/leasehold/test/compat/testdata/format4"
)

func main() {
	p := runner.Builtins()
	p.Workflows = slices.Concat(p.Workflows, format1.Workflows(), format2.Workflows(), format3.Workflows(), format4.Workflows())
	os.Exit(runner.Worker(p))
}
