package cli

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/app/serve"
)

// serveOptions are the flags of `leasehold serve`.
type serveOptions struct {
	app, listen, adminListen string
	toolsOnly                []string
}

const defaultAdminListen = "127.0.0.1:9110"

func (e *env) serveCommand() *cobra.Command {
	var o serveOptions
	cmd := &cobra.Command{
		Use:   "serve [--app MODULE:app]",
		Short: "Run everything in production, on your PostgreSQL",
		Long: `Set up or upgrade the database, and run a worker, a dispatcher, a reconciler, the
console and your Python app. Any number of replicas can share a database.

It needs two variables, or the same names with _FILE:
  LEASEHOLD_DATABASE_DSN  a direct URL of the database, as its owner with CREATEROLE
  LEASEHOLD_SECRET        32 or more random characters, the same on all replicas

It reads --config, or else ./leasehold.yaml. A process that dies is restarted.
SIGTERM lets running calls finish, and then stops all.

Workflows and tools get your other variables. See docs/operations/production.md.`,
		Example: `  leasehold serve --app shop:app
  leasehold serve --app shop:app --listen :8088 --admin-listen :9110   # in a container`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return e.withInstallation(o, func(s *installation) error { return s.serve(cmd.Context()) })
		},
	}
	cmd.PersistentFlags().StringVar(&o.app, "app", "", "a Python module and its leasehold.App, such as shop:app (default: LEASEHOLD_APP)")
	cmd.PersistentFlags().StringSliceVar(&o.toolsOnly, "tools-only-env", nil, "names of variables that the workflows do not get (default: LEASEHOLD_TOOLS_ONLY_ENV)")
	cmd.Flags().StringVar(&o.listen, "listen", "", "address of the console and the API (default: console.listen)")
	cmd.Flags().StringVar(&o.adminListen, "admin-listen", "", "address of /livez, /readyz and /metrics (default: http.listen, else "+defaultAdminListen+")")
	cmd.AddCommand(e.serveCredentials(), e.serveExec(&o), e.serveSetup(&o), e.serveSecrets(&o), e.serveDropLogins(&o))
	return cmd
}

func (e *env) serveCredentials() *cobra.Command {
	return &cobra.Command{
		Use:   "credentials [user|password|token]",
		Short: "Print the first user and API token",
		Long: `Print the console's first user, who is an admin, and a token that submits tasks.
Its plans and agents can name no tool; for that, see console new-token --tools.
Both are derived from LEASEHOLD_SECRET, and change with it. To replace them, name
a user "admin" in console.users, or a token "app" in console.tokens. With
console.oidc, there is no such user.`,
		Example: `  leasehold serve credentials
  leasehold serve credentials token`,
		ValidArgs: []string{"user", "password", "token"},
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 1 || cobra.OnlyValidArgs(cmd, args) != nil {
				return usageError{errors.New("name user, password or token, or nothing for all three")}
			}
			secret, err := serve.ReadSecret()
			if err != nil {
				return usageError{err}
			}
			c := secret.Credentials()
			row := []string{c.User, c.Password, c.Token}
			if len(args) == 0 || e.output == "json" {
				return e.print(c, cmd.ValidArgs, [][]string{row})
			}
			_, err = fmt.Fprintln(e.Out, row[slices.Index(cmd.ValidArgs, args[0])])
			return err
		},
	}
}

func (e *env) serveDropLogins(o *serveOptions) *cobra.Command {
	return &cobra.Command{
		Use:   "drop-logins",
		Short: "Drop the database logins of earlier secrets",
		Long: `Drop the logins that serve has made for this database from any other secret than
LEASEHOLD_SECRET. While one of them is connected, nothing is dropped, and the
exit code is 4.`,
		Example: `  leasehold serve drop-logins`,
		Args:    noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return e.withInstallation(*o, func(s *installation) error {
				dropped, err := s.database.DropOtherLogins(cmd.Context())
				if err != nil {
					return err
				}
				e.say("dropped %d logins", len(dropped))
				return e.print(map[string][]string{"dropped": dropped}, []string{"login"}, slices.Collect(slices.Chunk(dropped, 1)))
			})
		},
	}
}
