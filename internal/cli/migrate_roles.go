package cli

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/text/document"
	"github.com/leasehold/leasehold/migrations"
)

// rolesFlags are the flags of `leasehold migrate roles`.
type rolesFlags struct {
	print, apply, plain      bool
	logins, files, variables []string
	without                  migrations.Without
}

func (e *env) migrateRoles() *cobra.Command {
	var f rolesFlags
	cmd := &cobra.Command{
		Use:   "roles (--print|--apply) [--login ROLE=NAME]…",
		Short: "Create the database roles or print their SQL",
		Long: `Create the group roles, the schema, the grants and a login for each --login. The
command is safe to repeat. It does not revoke extra grants
(` + "`leasehold doctor --privileges`" + ` reports them).

--print needs no database. --apply reports its changes and needs a superuser or
the migrator described in docs/operations/database.md.

Set passwords with \password in psql, or let --apply read them from a file or an
environment variable. Only the SCRAM verifier is sent to the server, unless you
add --plain-passwords.

` + fmt.Sprintf("ROLE is one of %s.\nEach login has one role.", strings.Join(migrations.Logins(), ", ")),
		Example: `  leasehold migrate roles --print --login worker=app_worker | psql -1 "$ADMIN_DSN"
  leasehold migrate roles --apply --login worker=app_worker --password-file app_worker=/run/secrets/worker`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			logins, err := f.parse()
			if err != nil {
				return usageError{err}
			}
			if f.print {
				script, err := f.without.RolesScript(logins)
				if err != nil {
					return usageError{err}
				}
				_, err = fmt.Fprint(e.Out, script)
				return err
			}
			// Let the script validate the names before connecting.
			if _, err := migrations.RolesScript(logins); err != nil {
				return usageError{err}
			}
			dsn, err := e.migratorDSN()
			if err != nil {
				return err
			}
			changes, err := f.without.ApplyRoles(cmd.Context(), dsn, logins)
			if err != nil {
				return err
			}
			rows := make([][]string, 0, len(changes))
			for _, c := range changes {
				rows = append(rows, []string{c.Change, c.What})
			}
			e.say("%d changes", len(changes))
			return e.print(map[string]any{"changes": changes}, []string{"change", "what"}, rows)
		},
	}
	flags := cmd.Flags()
	flags.BoolVar(&f.print, "print", false, "write the SQL to standard output")
	flags.BoolVar(&f.apply, "apply", false, "create the roles in the database")
	flags.BoolVar(&f.without.Watchdog, "without-watchdog", false, "grant no predefined role, as for migrate up")
	flags.StringArrayVar(&f.logins, "login", nil, "login to create, as ROLE=NAME (repeatable)")
	flags.StringArrayVar(&f.files, "password-file", nil, "read a login's password from a file, as NAME=PATH (repeatable)")
	flags.StringArrayVar(&f.variables, "password-env", nil, "read a login's password from the environment, as NAME=VARIABLE (repeatable)")
	flags.BoolVar(&f.plain, "plain-passwords", false, "send the passwords themselves over TLS, for a service that refuses verifiers")
	return cmd
}

// parse validates the flags and reads the passwords that they refer to.
func (f rolesFlags) parse() ([]migrations.Login, error) {
	if f.print == f.apply {
		return nil, errors.New("exactly one of --print and --apply must be given")
	}
	if f.print && len(f.files)+len(f.variables) > 0 {
		return nil, errors.New("--password-file and --password-env require --apply")
	}
	if f.plain && len(f.files)+len(f.variables) == 0 {
		return nil, errors.New("--plain-passwords requires --password-file or --password-env")
	}
	logins := make([]migrations.Login, 0, len(f.logins))
	for _, text := range f.logins {
		role, name, ok := strings.Cut(text, "=")
		if !ok {
			return nil, fmt.Errorf("--login must be ROLE=NAME, not %q", text)
		}
		logins = append(logins, migrations.Login{Name: name, Group: role, PlainPassword: f.plain})
	}
	set := func(flag, text string, read func(string) (string, error)) error {
		name, at, ok := strings.Cut(text, "=")
		if !ok || at == "" {
			return fmt.Errorf("--%s must be NAME=SOURCE", flag)
		}
		for i := range logins {
			if logins[i].Name != name {
				continue
			}
			if logins[i].Password != "" {
				return fmt.Errorf("--%s: login %q has two passwords", flag, name)
			}
			password, err := read(at)
			if err == nil && password == "" {
				err = errors.New("the password is empty")
			}
			if err != nil {
				return fmt.Errorf("--%s %s: %w", flag, name, err)
			}
			logins[i].Password = password
			return nil
		}
		return fmt.Errorf("--%s: there is no --login for %q", flag, name)
	}
	for _, text := range f.files {
		if err := set("password-file", text, func(path string) (string, error) {
			raw, err := document.ReadFile(path)
			return strings.TrimRight(string(raw), "\r\n"), err
		}); err != nil {
			return nil, err
		}
	}
	for _, text := range f.variables {
		if err := set("password-env", text, func(name string) (string, error) { return os.Getenv(name), nil }); err != nil {
			return nil, err
		}
	}
	return logins, nil
}
