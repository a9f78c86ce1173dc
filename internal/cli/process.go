package cli

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/pkg/runner"
)

// processCommand runs a worker, dispatcher or reconciler from this binary. `leasehold dev` uses it
// to start real processes, which can be stopped and killed, from one executable. Programs built
// with package command run their roles in the same way.
func (e *env) processCommand() *cobra.Command {
	return &cobra.Command{
		Use: "process ROLE", Short: "Run a worker, dispatcher or reconciler", Example: `  leasehold process worker --config leasehold.yaml
  leasehold process dispatcher --check`,
		DisableFlagParsing: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case len(args) == 0:
				return usageError{fmt.Errorf("process needs a role")}
			case args[0] == "--help" || args[0] == "-h": // flag parsing is left to the role
				return cmd.Help()
			}
			run := map[config.Role]func(runner.Program) int{
				config.RoleWorker: runner.Worker, config.RoleDispatcher: runner.Dispatcher, config.RoleReconciler: runner.Reconciler,
			}[config.Role(args[0])]
			if run == nil {
				return usageError{fmt.Errorf("process %q is not worker, dispatcher or reconciler", args[0])}
			}
			os.Args = args
			os.Exit(run(e.program)) //nolint:forbidigo // this process is that role from here on
			return nil
		},
	}
}
