package cli

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/document"
	"github.com/leasehold/leasehold/migrations"
)

// rolesFlags are the logins that were asked for, as they were typed.
type rolesFlags struct {
	print, apply             bool
	logins, files, variables []string
}

func (e *env) migrateRoles() *cobra.Command {
	var f rolesFlags
	cmd := &cobra.Command{
		Use:   "roles (--print|--apply) [--login ROLE=NAME]…",
		Short: "Make the database roles, or print the SQL that does",
		Long: `Make the database roles, or print the SQL that does: the group roles, the schema,
who may call and read what, and a login for each --login, with its settings.
Safe to repeat; nothing that somebody else has granted is taken away
(` + "`leasehold doctor --privileges`" + ` finds it).

--print needs no database. --apply says what it changed; the role must be a
superuser, or the migrator that docs/operations/deploy.md describes.

A password is never typed here: let \password in psql set it, or have --apply
read it from a file or an environment variable. Only its SCRAM verifier is sent.

` + fmt.Sprintf("ROLE is one of %s. A login has one.", strings.Join(migrations.Logins(), ", ")),
		Example: `  leasehold migrate roles --print --login worker=app_worker | psql -1 "$ADMIN_DSN"
  leasehold migrate roles --apply --login worker=app_worker --password-file app_worker=/run/secrets/worker`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			logins, err := f.parse()
			if err != nil {
				return usageError{err}
			}
			if f.print {
				script, err := migrations.RolesScript(logins)
				if err != nil {
					return usageError{err}
				}
				_, err = fmt.Fprint(e.Out, script)
				return err
			}
			// The script's own checks of the names, before anybody connects.
			if _, err := migrations.RolesScript(logins); err != nil {
				return usageError{err}
			}
			dsn, err := e.migratorDSN()
			if err != nil {
				return err
			}
			changes, err := migrations.ApplyRoles(cmd.Context(), dsn, logins)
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
	flags.BoolVar(&f.apply, "apply", false, "make the roles in the database")
	flags.StringArrayVar(&f.logins, "login", nil, "a login of a role, ROLE=NAME (repeatable)")
	flags.StringArrayVar(&f.files, "password-file", nil, "a file with a login's password, NAME=PATH (repeatable)")
	flags.StringArrayVar(&f.variables, "password-env", nil, "an environment variable with a login's password, NAME=VARIABLE (repeatable)")
	return cmd
}

// parse reads the flags, and the passwords that they point at.
func (f rolesFlags) parse() ([]migrations.Login, error) {
	if f.print == f.apply {
		return nil, errors.New("exactly one of --print and --apply must be given")
	}
	if f.print && len(f.files)+len(f.variables) > 0 {
		return nil, errors.New("--print writes no passwords: --password-file and --password-env go with --apply")
	}
	logins := make([]migrations.Login, 0, len(f.logins))
	for _, text := range f.logins {
		role, name, ok := strings.Cut(text, "=")
		if !ok {
			return nil, fmt.Errorf("--login must be ROLE=NAME, not %q", text)
		}
		logins = append(logins, migrations.Login{Name: name, Group: role})
	}
	set := func(flag, text string, read func(string) (string, error)) error {
		name, at, ok := strings.Cut(text, "=")
		if !ok || at == "" {
			return fmt.Errorf("--%s must be NAME and where its password is, NAME=…", flag)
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
				err = errors.New("it is empty")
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
