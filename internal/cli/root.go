package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/user"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/app"
	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/migrations"
	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/store"
)

// Streams are where a command reads and writes.
type Streams struct {
	In       io.Reader
	Out, Err io.Writer
}

// env is what all commands share.
type env struct {
	Streams
	program runner.Program
	// served is set under `serve exec`.
	served *installation

	configFile string
	set        []string
	output     string
	actor      string
	reason     string
	server     string
	tokenFile  string

	policy struct {
		once sync.Once
		cfg  *config.Config
		err  error
	}
}

// Main runs one command and returns its exit code. The configuration may use the kinds of tool that
// program provides.
func Main(ctx context.Context, args []string, s Streams, program runner.Program) int {
	e := &env{Streams: s, program: program}
	err := e.execute(ctx, e.root(), args)
	if failed, ok := errors.AsType[commandError](err); ok {
		e.say("leasehold: %v", err)
		if next := nextStep(err, failed.path); next != "" {
			e.say("next: %s", next)
		}
	}
	return exitCode(err)
}

// commandError is the error of the command at path. Under `serve exec`, that is the inner command.
type commandError struct {
	error

	path string
}

func (e commandError) Unwrap() error { return e.error }

func (e *env) execute(ctx context.Context, root *cobra.Command, args []string) error {
	root.SetArgs(args)
	root.SetIn(e.In)
	root.SetOut(e.Out)
	root.SetErr(e.Err)
	cmd, err := root.ExecuteContextC(ctx)
	if _, inner := errors.AsType[commandError](err); err == nil || inner {
		return err
	}
	return commandError{flagError(err), cmd.CommandPath()}
}

func (e *env) root() *cobra.Command {
	var version bool
	root := &cobra.Command{
		Use:           "leasehold",
		Short:         "Run durable workflows and agents",
		Long:          aboutHelp + "\n\n" + startHelp,
		SilenceUsage:  true,
		SilenceErrors: true,
		// noArgs marks cobra's argument errors as usage errors.
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if version {
				return e.printVersion()
			}
			return cmd.Help()
		},
	}
	flags := root.PersistentFlags()
	flags.StringVar(&e.configFile, "config", "", "configuration file (default: LEASEHOLD_CONFIG, else .leasehold/leasehold.yaml if it is there)")
	flags.StringArrayVar(&e.set, "set", nil, "set a configuration key, such as database.dsn=postgres://… (repeatable)")
	flags.VarP(newChoice(&e.output, "output", "table", "tsv", "json"), "output", "o", "output: table (default on a terminal), tsv (default in a pipe) or json")
	flags.StringVar(&e.actor, "actor", defaultActor(), "your name, for the audit log")
	flags.StringVar(&e.reason, "reason", "", "reason, for the audit log")
	flags.StringVar(&e.server, "server", "", "use this console's API instead of the database, such as https://console.example.org (default: LEASEHOLD_SERVER; the token is in LEASEHOLD_TOKEN)")
	flags.StringVar(&e.tokenFile, "token-file", "", "file that holds the token for --server")
	root.Flags().BoolVar(&version, "version", false, "the same as the version command")
	root.SetFlagErrorFunc(explainFlagError)
	root.AddCommand(e.taskCommand(), e.runCommand(), e.operationCommand(), e.toolCommand(), e.queueCommand(), e.migrateCommand(), e.configCommand(),
		e.failoverCommand(), e.rolloutCommand(), e.doctorCommand(), e.archiveCommand(), e.keysCommand(), e.devCommand(), e.serveCommand(), e.consoleCommand(), e.processCommand(),
		e.scheduleCommand(), e.sizeCommand(), e.topCommand(), e.versionCommand())
	completeAll(e, root)
	acceptDays(root)
	addSuggestions(root)
	arrangeHelp(root)
	return root
}

func defaultActor() string {
	if u, err := user.Current(); err == nil {
		return u.Username
	}
	return "unknown"
}

// devConfigFile is where `leasehold dev` leaves its configuration.
const devConfigFile = ".leasehold/leasehold.yaml"

// file returns the value of --config if that flag, LEASEHOLD_CONFIG or LEASEHOLD_DATABASE_DSN is set. Otherwise it
// returns the configuration file of `leasehold dev` in this directory, or "" if there is none.
func (e *env) file() string {
	if e.configFile != "" || os.Getenv("LEASEHOLD_CONFIG") != "" || os.Getenv("LEASEHOLD_DATABASE_DSN") != "" {
		return e.configFile
	}
	if _, err := os.Stat(devConfigFile); err == nil {
		return devConfigFile
	}
	return ""
}

func (e *env) load(role config.Role) (*config.Config, error) {
	if e.served != nil {
		return e.served.loadFor(role, e.set)
	}
	return config.Load(config.Options{File: e.file(), Environ: os.Environ(), Set: e.set, Role: role, Factories: e.program.Tools})
}

// open connects as the operator.
func (e *env) open(ctx context.Context) (*store.Store, error) {
	return e.openWith(ctx, store.Config{MaxConns: 2, AppName: app.SessionName("cli")}, migrations.State.Serves)
}

// operatorDSN loads the configuration and resolves the operator's connection string.
func (e *env) operatorDSN() (*config.Config, config.Secret, error) {
	cfg, err := e.load(config.RoleOperator)
	if err != nil {
		return nil, config.Secret{}, err
	}
	dsn, err := cfg.Database.ResolveDSN(config.RoleOperator)
	if err := cmp.Or(err, e.requireServeExec()); err != nil {
		return nil, dsn, usageError{err}
	}
	return cfg, dsn, nil
}

// openWith connects as the operator. It uses sc, except for its DSN.
func (e *env) openWith(ctx context.Context, sc store.Config, check schemaCheck) (*store.Store, error) {
	cfg, dsn, err := e.operatorDSN()
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithTimeout(ctx, cfg.Database.ConnectTimeout)
	defer stop()
	sc.DSN = dsn.Reveal()
	if sc.ReloadDSN == nil {
		sc.ReloadDSN = app.ReloadDSN(cfg.Database, config.RoleOperator)
	}
	return openStore(ctx, sc, check)
}

// withStore runs f with a store that is closed afterwards.
func (e *env) withStore(f func(ctx context.Context, st *store.Store, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		if err := e.rejectServer(cmd); err != nil {
			return err
		}
		st, err := e.open(cmd.Context())
		if err != nil {
			return err
		}
		defer st.Close()
		return f(cmd.Context(), st, args)
	}
}

func (e *env) by() store.Actor { return store.Actor{Name: e.actor, Reason: e.reason} }

func noArgs(cmd *cobra.Command, args []string) error {
	if err := app.CheckSetArgs(cmd, args); err != nil {
		return usageError{err}
	}
	if len(args) > 0 {
		return unknownCommand(cmd, args[0])
	}
	return nil
}

// exactArgs requires the named arguments, and names them in its error.
func exactArgs(names ...string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) != len(names) {
			return usageError{fmt.Errorf("%s needs %s, got %d argument(s)", cmd.CommandPath(), strings.Join(names, ", "), len(args))}
		}
		return nil
	}
}

// group is a command that only has sub-commands.
func group(use, short string, sub ...*cobra.Command) *cobra.Command {
	c := &cobra.Command{
		Use: use, Short: short, Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	c.AddCommand(sub...)
	return c
}
