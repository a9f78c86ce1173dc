package migrations

import (
	"context"
	"fmt"
	"regexp"
	"strings"
)

const rolesHeader = `-- Leasehold's group roles, schema, grants and logins.
--
-- Run this in Leasehold's database as a superuser, or as the migrator described
-- in docs/operations/database.md. It is safe to repeat. It does not revoke
-- extra grants; "leasehold doctor --privileges" reports them.
`

var grantStatement = regexp.MustCompile(`(?ms)^GRANT .*?;`)

// step is a titled section of the roles script.
type step struct{ title, sql string }

// RolesScript returns SQL that creates the group roles, schema, grants and logins, for a database
// administrator to review and run. It is idempotent and may run before the first migration. It
// contains no passwords.
func RolesScript(logins []Login) (string, error) { return Without{}.RolesScript(logins) }

// RolesScript is like the function [RolesScript], for a server without these features.
func (w Without) RolesScript(logins []Login) (string, error) {
	steps, err := w.roleSteps(logins)
	if err != nil {
		return "", err
	}
	var script strings.Builder
	script.WriteString(rolesHeader)
	for _, s := range steps {
		fmt.Fprintf(&script, "\n-- ## %s\n\n%s", s.title, s.sql)
	}
	for _, l := range logins {
		fmt.Fprintf(&script, "-- Set the password in psql: \\password %s\n", l.Name)
	}
	return script.String(), nil
}

func (w Without) roleSteps(logins []Login) ([]step, error) {
	if err := validateLogins(logins); err != nil {
		return nil, err
	}
	src, err := readSource(thisRelease())
	if err != nil {
		return nil, err
	}
	steps := []step{
		{"other installations", separation(logins).text},
		{"group roles and schema", w.apply(src).roles.text},
		{"function and table grants", grantsOf(src)},
	}
	for _, l := range logins {
		steps = append(steps, step{"login " + l.Name + " of role " + l.Group, l.script()})
	}
	return steps, nil
}

// grantsOf returns SQL that repeats the GRANT statements of the migrations, to restore any that were revoked manually. If this
// release's functions are not installed yet, the SQL does nothing: the migration that installs them also makes the grants.
func grantsOf(src source) string {
	var grants strings.Builder
	fmt.Fprintf(&grants, `DO $grants$
DECLARE
  v_here boolean := to_regclass('leasehold.schema_digest') IS NOT NULL;
BEGIN
  IF v_here THEN -- not in one condition: the table's name is looked up with all of it
    v_here := EXISTS (SELECT FROM leasehold.schema_digest WHERE digest = '%s');
  END IF;
  IF NOT v_here THEN
    RAISE NOTICE 'the functions of this release are not here: leasehold migrate up makes them, with their grants';
    RETURN;
  END IF;
`, src.digest)
	for _, file := range append(src.schemaScripts(), src.grants...) {
		for _, g := range grantStatement.FindAllString(file.text, -1) {
			grants.WriteString("  " + g + "\n")
		}
	}
	grants.WriteString("END\n$grants$;\n")
	return grants.String()
}

// RoleChange is one change that ApplyRoles made.
type RoleChange struct {
	Change string `json:"change"` // added or removed
	What   string `json:"what"`
}

// ApplyRoles runs [RolesScript] in one transaction, sets the given passwords and returns the changes. It is idempotent.
// However, a given password is always reported as a change, because only a superuser could compare it with the old one.
//
// dsn must connect as a superuser, or as the database's owner with CREATEROLE. If a privilege is
// missing, the error names it and nothing is changed.
func ApplyRoles(ctx context.Context, dsn string, logins []Login) ([]RoleChange, error) {
	return Without{}.ApplyRoles(ctx, dsn, logins)
}

// ApplyRoles is like the function [ApplyRoles], for a server without these features.
func (w Without) ApplyRoles(ctx context.Context, dsn string, logins []Login) ([]RoleChange, error) {
	steps, err := w.roleSteps(logins)
	if err != nil {
		return nil, err
	}
	return applyRoles(ctx, dsn, steps, logins)
}
