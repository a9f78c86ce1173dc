package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/app/supervisor"
	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/internal/python/appconfig"
)

func (e *env) serveExec(o *serveOptions) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "exec COMMAND...",
		Short: "Run another command with the logins and tools of serve",
		Long: `Run another leasehold command with the configuration that serve derives. Give it
the environment, --app and --config of serve, which must have started once with
this secret. Here, doctor also checks the production checklist, and run check
replays against --app. If the app cannot be imported, commands that do not need
its tools still work, such as tool pause and run show.`,
		Example: `  leasehold serve exec doctor
  leasehold serve exec --app shop:app run check`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 && args[0] == "leasehold" {
				args = args[1:]
			}
			if len(args) == 0 {
				return usageError{errors.New("serve exec needs a command, such as doctor")}
			}
			return e.withInstallation(*o, func(s *installation) error { return s.exec(cmd.Context(), args) })
		},
	}
	cmd.Flags().SetInterspersed(false)
	return cmd
}

// exec runs a command in this process, so that no login appears in a file or an argument.
func (s *installation) exec(ctx context.Context, args []string) (err error) {
	inner := &env{Streams: s.Streams, program: s.program, served: s}
	root := inner.root()
	inner.output = s.output
	inner.actor = s.actor
	inner.reason = s.reason
	root.PersistentPreRunE = func(*cobra.Command, []string) error {
		if inner.configFile != "" || inner.server != "" {
			return usageError{errors.New("put --config before the command, and use --server without serve exec")}
		}
		return nil
	}
	cmd, _, _ := root.Find(args) // running it reports a wrong command
	name := strings.TrimPrefix(cmd.CommandPath(), "leasehold ")
	if slices.Contains([]string{"dev", "serve", "process", "console"}, name) {
		return usageError{fmt.Errorf("serve exec does not start %s: run `leasehold serve`", name)}
	}
	if err := s.importAppFor(ctx, name); err != nil {
		return err
	}
	if err := s.configure(ctx); err != nil {
		return err
	}
	if name == "failover audit" || name == "failover recover" { // they call the tools' lookups
		group := supervisor.NewGroup()
		defer func() { err = errors.Join(err, stopGroups(ctx, func() {}, group)) }()
		children := slices.DeleteFunc(s.appChildren(s.Err), func(c supervisor.Child) bool { return c.Name != appTools })
		if err := cmp.Or(group.Start(children...), group.AwaitReady(ctx)); err != nil {
			return err
		}
	}
	err = inner.execute(ctx, root, args)
	if _, refused := errors.AsType[notConnectedError](err); refused && dbconn.IsLoginRefused(err) {
		return fmt.Errorf("%w: check %s. In a new or restored database, `leasehold serve setup` creates its logins", err, config.SecretVariable)
	}
	return err
}

// worksWithoutApp matches the commands that neither call or describe a tool, nor store a new request under its rules.
var worksWithoutApp = regexp.MustCompile(`^(doctor|top|version|size|(queue|migrate|rollout|archive|console) .*|` +
	`tool (pause|resume|dismiss)|task (cancel|list|retry|show)|schedule (delete|list|pause|resume|show|trigger)|` +
	`run (blocked|cancel|continue|list|questions|show|signal|watch)|failover (close|durability|open|questions|status)|` +
	`operation (acknowledge|allow-repeat|approve|assign|deny|list|query|resend|resolve|settle|show|snooze|stop))$`)

// optionalImportTimeout ends an import that hangs, as one that connects to a service that is down.
const optionalImportTimeout = 20 * time.Second

// importAppFor imports the app for a command. If the command matches worksWithoutApp, a failed import is only a warning.
// An operator can then still pause a tool or inspect runs after a deploy has broken the app.
func (s *installation) importAppFor(ctx context.Context, command string) error {
	if !worksWithoutApp.MatchString(command) {
		return s.importApp(ctx)
	}
	limited, cancel := context.WithTimeout(ctx, optionalImportTimeout)
	defer cancel()
	if err := s.importApp(limited); unlessStopped(ctx, err) != nil {
		s.say("warning: %v\nThe command goes on without the app.", err)
		s.app.Description = appconfig.DescribeEntries(s.source.Document)
		s.withoutApp = true
	}
	return ctx.Err()
}

// loadFor loads the configuration of a command under `serve exec`.
func (s *installation) loadFor(role config.Role, set []string) (*config.Config, error) {
	o := s.source
	o.Role = role
	o.Set = slices.Concat(o.Set, s.database.Settings(), set)
	return config.Load(o)
}

// requireServeExec refuses a command that has the secret of `serve` in its environment, but neither runs under `serve
// exec` nor has a configuration file. Such a command would connect as the database's owner and know no tools, so
// `failover audit` would query no service.
func (e *env) requireServeExec() error {
	if e.served != nil || e.file() != "" || e.appFile() != "" || os.Getenv(config.SecretVariable)+os.Getenv(config.SecretFileVariable) == "" {
		return nil
	}
	return errors.New("this shell has the secret of `leasehold serve`: run the command as `leasehold serve exec ...`, which knows your tools and logins")
}

// lacksTools reports whether this command runs without the tools of an app that cannot be imported.
func (e *env) lacksTools() bool { return e.served != nil && e.served.withoutApp }
