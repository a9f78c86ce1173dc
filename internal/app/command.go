package app

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/app/supervisor"
	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/migrations"
)

// Exit codes of the processes.
const (
	ExitOK      = 0
	ExitFailed  = 1
	ExitInvalid = 2 // invalid usage or configuration; a restart will not help
)

// Main runs the process of a role with this program's arguments, environment
// and signals, and returns its exit code.
func Main(role Role) int {
	signals, release := supervisor.SetUpProcess()
	defer release()
	setMemoryLimit()
	setGCPercent()
	return execute(context.Background(), role, os.Args[1:], Options{
		Environ: os.Environ(), Stdout: os.Stdout, Stderr: os.Stderr, Signals: signals,
	})
}

func execute(ctx context.Context, role Role, args []string, o Options) int {
	started := false
	var err error
	cmd := &cobra.Command{
		Use:     "leasehold-" + string(role.Name),
		Short:   fmt.Sprintf("Run the Leasehold %s", role.Name),
		Version: Build(role.Name).Version,
		Args:    cobra.MatchAll(CheckSetArgs, cobra.NoArgs),
		// Errors are printed below, once, without the usage.
		SilenceUsage:  true,
		SilenceErrors: true,
		RunE: func(*cobra.Command, []string) error {
			started = true
			err = Run(ctx, role, o)
			return err
		},
	}
	cmd.Flags().StringVar(&o.ConfigFile, "config", "", "configuration file (default: $LEASEHOLD_CONFIG)")
	cmd.Flags().StringArrayVar(&o.Set, "set", nil, "override a configuration key, such as worker.slots=20 (repeatable)")
	cmd.Flags().BoolVar(&o.Check, "check", false, "validate the configuration and exit, with code 2 if it is invalid")
	cmd.SetArgs(args)
	cmd.SetOut(o.Stdout)
	cmd.SetErr(o.Stderr)
	if usage := cmd.Execute(); !started && usage != nil {
		err = invalid{usage}
	}
	var inLog reported
	if err != nil && !errors.As(err, &inLog) {
		_, _ = fmt.Fprintf(o.Stderr, "%s: %v\n", cmd.Name(), err)
	}
	return exitCode(err)
}

// CheckSetArgs refuses arguments after --set without quoting them, for a command that takes none.
// They may be the rest of a connection string that the shell has split.
func CheckSetArgs(cmd *cobra.Command, args []string) error {
	if len(args) > 0 && cmd.Flags().Changed("set") {
		return errors.New("unknown command or argument: if a value of --set has spaces, put it in quotes")
	}
	return nil
}

func exitCode(err error) int {
	var wrong invalid
	switch {
	case err == nil:
		return ExitOK
	case errors.As(err, &wrong), config.IsInvalid(err), errors.Is(err, migrations.ErrProgramOld):
		return ExitInvalid
	}
	return ExitFailed
}
