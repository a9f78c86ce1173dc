package migrations

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Login is a database role that a process or an operator connects as.
type Login struct {
	Name  string
	Group string // one of Logins; determines the privileges
	// Password becomes the login's password, unless it is empty. It is sent as a SCRAM verifier, so the server and its
	// log never see the plain text.
	Password string
	// PlainPassword sends Password itself, for a service that refuses verifiers. The connection must
	// use TLS. The server may log the password.
	PlainPassword bool
}

// loginSettings returns the session defaults for a login in group. They end forgotten or stuck
// transactions. They are not a security boundary, because a client can override them.
//
// Only groups whose calls are all short get a statement_timeout. Operators and reconcilers get none, because they may
// acknowledge a failover, which updates every live row. `leasehold doctor` sets its own limit. The timeouts never
// interrupt a wait for a standby, because PostgreSQL stops the timer before the commit.
func loginSettings(group string) [][2]string {
	if group == "submitter" {
		return nil // the login also runs the application's own queries
	}
	settings := [][2]string{
		{"search_path", "''"}, // every statement names its schema
		{"default_transaction_isolation", "'read committed'"}, // a client cannot set it through a pooler
		{"lock_timeout", "'10s'"},
		{"idle_in_transaction_session_timeout", "'10s'"},
	}
	if slices.Contains([]string{"worker", "dispatcher", "callback"}, group) {
		settings = append(settings, [2]string{"statement_timeout", "'30s'"})
	}
	return settings
}

// loginName allows only lower-case names that need no escaping between quotes. An IAM login looks
// like an email address.
var loginName = regexp.MustCompile(`^[a-z_][a-z0-9_.@-]{0,62}$`)

func (l Login) validate() error {
	switch {
	case !slices.Contains(Logins(), l.Group):
		return fmt.Errorf("login %q: unknown role %q; use one of %s", l.Name, l.Group, strings.Join(Logins(), ", "))
	case !loginName.MatchString(l.Name):
		return fmt.Errorf("login %q: a name must have up to 63 characters of a-z, 0-9 and _.@-, and begin with a letter or _", l.Name)
	case strings.HasPrefix(l.Name, "pg_"):
		return fmt.Errorf("login %q: the prefix pg_ is reserved by PostgreSQL", l.Name)
	case l.Name == owner || slices.Contains(Logins(), strings.TrimPrefix(l.Name, "leasehold_")) && strings.HasPrefix(l.Name, "leasehold_"):
		return fmt.Errorf("login %q: the name is reserved for a group role", l.Name)
	case l.Password != "":
		if err := checkPassword(l.Password); err != nil {
			return fmt.Errorf("login %q: %w", l.Name, err)
		}
	}
	return nil
}

func validateLogins(logins []Login) error {
	seen := map[string]bool{}
	for _, l := range logins {
		if err := l.validate(); err != nil {
			return err
		}
		if seen[l.Name] {
			return fmt.Errorf("login %q is given twice; a login can have only one role", l.Name)
		}
		seen[l.Name] = true
	}
	return nil
}

// script returns SQL that creates the login without a password. The SQL fails if an existing role
// has more privileges than its group. In the template, %[1]s is the quoted name, %[2]s the name as
// a literal and %[3]s the group.
func (l Login) script() string {
	var sql strings.Builder
	fmt.Fprintf(&sql, `DO $login$
BEGIN
  IF NOT EXISTS (SELECT FROM pg_roles WHERE rolname = %[2]s) THEN
    CREATE ROLE %[1]s LOGIN NOSUPERUSER NOCREATEDB NOCREATEROLE NOREPLICATION NOBYPASSRLS;
  ELSIF EXISTS (SELECT FROM pg_roles WHERE rolname = %[2]s
                AND (rolsuper OR rolcreatedb OR rolcreaterole OR rolreplication OR rolbypassrls)) THEN
    RAISE EXCEPTION 'login %% is there and may do more than log in: give the process another one', %[2]s USING ERRCODE = '42710';
  ELSIF EXISTS (SELECT FROM pg_roles g WHERE starts_with(g.rolname, 'leasehold_') AND g.rolname NOT IN (%[2]s, '%[3]s')
                AND pg_has_role(%[2]s, g.oid, 'MEMBER')) THEN
    RAISE EXCEPTION 'login %% is a member of another role of Leasehold already: revoke that first, or give the process another login', %[2]s
      USING ERRCODE = '42710';
  ELSIF NOT (SELECT rolcanlogin FROM pg_roles WHERE rolname = %[2]s) THEN
    ALTER ROLE %[1]s LOGIN;
  END IF;
  IF NOT pg_has_role(%[2]s, '%[3]s', 'MEMBER') THEN
    GRANT %[3]s TO %[1]s;
  END IF;
  -- Grant it even if PUBLIC has it: the grant says which installation the login belongs to.
  IF NOT EXISTS (SELECT FROM pg_database d, aclexplode(d.datacl) a, pg_roles l
                 WHERE d.datname = current_database() AND a.privilege_type = 'CONNECT' AND l.oid = a.grantee AND l.rolname = %[2]s) THEN
    PERFORM pg_advisory_xact_lock(465725516142); -- one of two concurrent grants on a database would fail
    EXECUTE format('GRANT CONNECT ON DATABASE %%I TO %%I', current_database(), %[2]s);
  END IF;
END
$login$;
`, `"`+l.Name+`"`, `'`+l.Name+`'`, "leasehold_"+l.Group)
	for _, s := range loginSettings(l.Group) {
		fmt.Fprintf(&sql, "ALTER ROLE %q SET %s = %s;\n", l.Name, s[0], s[1])
	}
	return sql.String()
}
