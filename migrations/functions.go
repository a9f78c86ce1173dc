package migrations

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// ErrDependents means that a function must be dropped, but a view, a trigger or another object that is not Leasehold's
// uses it. The error matches protocol.ErrConflict.
var ErrDependents error = conflictError("drop these objects first, because they use functions that must be removed")

// publicFunctions are the functions that applications call. Users may grant them to their own roles, and use them in views.
func publicFunctions() []string { return []string{"submit_task", "signal_task", "task_result"} }

var functionStatement = regexp.MustCompile(`(?m)^CREATE (?:OR REPLACE )?FUNCTION leasehold\.(\w+)`)

// namesIn returns the first submatch of each match of pattern in the scripts.
func namesIn(pattern *regexp.Regexp, scripts ...script) []string {
	names := []string{} // nil would be NULL in a query
	for _, s := range scripts {
		for _, m := range pattern.FindAllStringSubmatch(s.text, -1) {
			names = append(names, m[1])
		}
	}
	return names
}

// function is one version of an installed function.
type function struct {
	OID  uint32
	Name string
	// Signature is the qualified name with the argument types.
	Signature string
	// Writer is the transaction that last changed the function. CREATE OR REPLACE changes it even if the text is the same.
	Writer string
}

// ownFunctions is a CTE of the functions that a migrator has created. A function that a user has put into the schema has
// another owner, or belongs to an extension.
const ownFunctions = `
WITH own AS (
  SELECT p.oid, p.proname, p.proowner, p.proacl, p.xmin AS writer FROM pg_proc p
  WHERE p.pronamespace = to_regnamespace('leasehold') AND p.proowner = to_regrole('leasehold_owner') AND p.prokind = 'f'
    AND NOT EXISTS (SELECT FROM pg_depend d WHERE d.classid = 'pg_proc'::regclass AND d.objid = p.oid AND d.deptype IN ('e', 'i'))
)`

const installedFunctionsSQL = `-- name: InstalledFunctions` + ownFunctions + `
SELECT oid, proname::text, oid::regprocedure::text, writer::text FROM own WHERE proname <> ALL ($1::text[]) ORDER BY 3`

// installedFunctions lists Leasehold's functions, except those with a name in except.
func installedFunctions(ctx context.Context, conn *pgx.Conn, except []string) ([]function, error) {
	return collect(ctx, conn, "list functions", pgx.RowToStructByPos[function], installedFunctionsSQL, except)
}

func oidsOf(functions []function) []uint32 {
	oids := make([]uint32, len(functions))
	for i, f := range functions {
		oids[i] = f.OID
	}
	return oids
}

// installation replaces the installed functions with those of a release, inside one transaction.
type installation struct {
	conn *pgx.Conn
	want source
	// before has the functions that were installed when the transaction began, except those of the schema files.
	before map[function]bool
}

// installFunctions leaves exactly the functions, grants and triggers of want, apart from those of users and of schema
// files. The caller has begun a transaction as the owner.
func installFunctions(ctx context.Context, conn *pgx.Conn, want source) error {
	installed, err := installedFunctions(ctx, conn, namesIn(functionStatement, want.schemaScripts()...))
	if err != nil {
		return err
	}
	in := installation{conn: conn, want: want, before: map[function]bool{}}
	for _, f := range installed {
		in.before[f] = true
	}
	userGrants, err := collect(ctx, conn, "read grants", pgx.RowTo[string], publicGrantsSQL, publicFunctions(), namesIn(functionStatement, want.functions...))
	if err != nil {
		return err
	}
	// A function may call one that a later file creates.
	if _, err := conn.Exec(ctx, "SET LOCAL check_function_bodies = off"); err != nil {
		return fmt.Errorf("allow forward references: %w", err)
	}
	for _, file := range want.functions {
		if err := in.create(ctx, file); err != nil {
			return err
		}
	}
	stale, err := in.stale(ctx)
	if err != nil {
		return err
	}
	if err := dropFunctions(ctx, conn, stale); err != nil {
		return err
	}
	// A GRANT names its function without arguments, so it fails while an old overload exists.
	if err := in.grant(ctx, userGrants); err != nil {
		return err
	}
	// Apply triggers last, because their table locks are held until the commit.
	return applyTriggers(ctx, conn, want)
}

// invalidFunctionDefinition is the SQLSTATE with which CREATE OR REPLACE refuses to change a function's result type,
// rename a parameter or remove a default.
const invalidFunctionDefinition = "42P13"

// create runs a function file. If a function cannot be replaced in place, create drops it and runs the file again.
func (in installation) create(ctx context.Context, file script) error {
	for {
		if _, err := in.conn.Exec(ctx, "SAVEPOINT file"); err != nil {
			return fmt.Errorf("run %s: %w", file.name, err)
		}
		done, failure := runStatements(ctx, in.conn, file)
		if failure == nil {
			return runScript(ctx, in.conn, script{file.name, "RELEASE file"})
		}
		if refused, ok := errors.AsType[*pgconn.PgError](failure); !ok || refused.Code != invalidFunctionDefinition {
			return failure
		}
		if err := runScript(ctx, in.conn, script{file.name, "ROLLBACK TO file; RELEASE file"}); err != nil {
			return err
		}
		stale, err := in.stale(ctx)
		if err != nil {
			return err
		}
		// The refused function is the first one in the file that was not created.
		created := slices.DeleteFunc(done, func(r *pgconn.Result) bool { return r.CommandTag.String() != "CREATE FUNCTION" })
		remaining := namesIn(functionStatement, file)
		remaining = remaining[min(len(created), len(remaining)):]
		stale = slices.DeleteFunc(stale, func(f function) bool { return slices.Index(remaining, f.Name) != 0 })
		if len(stale) == 0 {
			return failure // the definition itself is invalid
		}
		if err := dropFunctions(ctx, in.conn, stale); err != nil {
			return err
		}
	}
}

// stale lists the functions that this transaction has not replaced so far.
func (in installation) stale(ctx context.Context) ([]function, error) {
	installed, err := installedFunctions(ctx, in.conn, []string{})
	return slices.DeleteFunc(installed, func(f function) bool { return !in.before[f] }), err
}

// publicGrantsSQL returns statements that repeat the grants on the functions in $1 that are also in $2. A function that
// gains a parameter is a new object, which would lack them.
const publicGrantsSQL = `-- name: PublicGrants` + ownFunctions + `
SELECT format('GRANT EXECUTE ON FUNCTION leasehold.%I TO %s', f.proname, a.grantee::regrole)
       || CASE WHEN a.is_grantable THEN ' WITH GRANT OPTION' ELSE '' END
FROM own f CROSS JOIN aclexplode(f.proacl) a
WHERE f.proname = ANY ($1::text[]) AND f.proname = ANY ($2::text[]) AND a.grantor = f.proowner AND a.grantee NOT IN (0, f.proowner)`

// revocationsSQL returns statements that revoke the functions in $1, except those in $2, from the roles in $3. A replaced
// function keeps its grants, even if its name now belongs to a function that those roles must not call.
const revocationsSQL = `-- name: Revocations` + ownFunctions + `
SELECT format('REVOKE EXECUTE ON FUNCTION %s FROM %I CASCADE', string_agg(f.oid::regprocedure::text, ', '), r.rolname)
FROM own f CROSS JOIN aclexplode(f.proacl) a JOIN pg_roles r ON r.oid = a.grantee
WHERE f.proname = ANY ($1::text[]) AND f.proname <> ALL ($2::text[]) AND r.rolname = ANY ($3::text[]) GROUP BY r.rolname`

// grant gives Leasehold's group roles exactly the release's grants on the private functions, and runs userGrants.
func (in installation) grant(ctx context.Context, userGrants []string) error {
	var groups []string
	for _, group := range Logins() {
		groups = append(groups, "leasehold_"+group)
	}
	revocations, err := collect(ctx, in.conn, "read grants", pgx.RowTo[string], revocationsSQL,
		namesIn(functionStatement, in.want.functions...), publicFunctions(), groups)
	if err != nil {
		return err
	}
	earlier := script{"earlier grants", strings.Join(slices.Concat(revocations, userGrants), ";\n")}
	for _, s := range append([]script{earlier}, in.want.grants...) {
		if err := runScript(ctx, in.conn, s); err != nil {
			return err
		}
	}
	return nil
}

// dependentsSQL describes the objects that use the functions $1, apart from Leasehold's triggers and those functions.
const dependentsSQL = `-- name: Dependents` + ownTriggers + `
SELECT DISTINCT format('%s uses %s', CASE WHEN r.oid IS NULL THEN pg_describe_object(d.classid, d.objid, 0)
                                          ELSE pg_describe_object('pg_class'::regclass, r.ev_class, 0) END, d.refobjid::regprocedure)
FROM pg_depend d LEFT JOIN pg_rewrite r ON d.classid = 'pg_rewrite'::regclass AND r.oid = d.objid AND r.rulename = '_RETURN'
WHERE d.refclassid = 'pg_proc'::regclass AND d.refobjid = ANY ($1::oid[])
  AND NOT (d.classid = 'pg_trigger'::regclass AND d.objid IN (SELECT oid FROM own_trigger))
  AND NOT (d.classid = 'pg_proc'::regclass AND d.objid = ANY ($1::oid[]))
ORDER BY 1`

// refuseDependents returns [ErrDependents] if dropping the functions would drop a user's object.
func refuseDependents(ctx context.Context, conn *pgx.Conn, functions []function) error {
	return refuseListed(ctx, conn, ErrDependents, dependentsSQL, oidsOf(functions))
}

// dropFunctions drops the functions, and those of Leasehold's triggers that use them.
func dropFunctions(ctx context.Context, conn *pgx.Conn, functions []function) error {
	if len(functions) == 0 {
		return nil
	}
	if err := refuseDependents(ctx, conn, functions); err != nil {
		return err
	}
	if err := dropTriggers(ctx, conn, triggersUsingSQL, oidsOf(functions)); err != nil {
		return err
	}
	signatures := make([]string, len(functions))
	for i, f := range functions {
		signatures[i] = f.Signature
	}
	return runScript(ctx, conn, script{"DROP FUNCTION", "DROP FUNCTION " + strings.Join(signatures, ", ")})
}
