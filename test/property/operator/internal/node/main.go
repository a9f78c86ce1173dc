// Command node is the leasehold command with the workflow of package script.
package main

import (
	"os"

	"github.com/leasehold/leasehold/pkg/command"
	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/test/property/operator/internal/script"
)

func main() {
	p := runner.Builtins()
	p.Workflows = append(p.Workflows, script.New(), script.NewTimed(), script.NewChain(os.Getenv(script.ReleaseVariable) == "new"))
	os.Exit(command.Main(p))
}
