package migrations

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
)

var (
	// A constraint trigger has no OR REPLACE, so a DO block creates it if it is missing.
	triggerStatement = regexp.MustCompile(`(?ms)^CREATE OR REPLACE TRIGGER .*?;$|^DO \$\$[^$]*CREATE CONSTRAINT TRIGGER [^$]*\$\$;$`)
	triggerHead      = regexp.MustCompile(`CREATE (?:OR REPLACE |CONSTRAINT )?TRIGGER (\w+)\s[^;]*?\sON (leasehold\.\w+)`)
)

// triggersIn lists the triggers that the scripts create, each as "NAME ON leasehold.TABLE".
func triggersIn(scripts ...script) []string {
	names := []string{} // nil would be NULL in a query
	for _, s := range scripts {
		for _, m := range triggerHead.FindAllStringSubmatch(s.text, -1) {
			names = append(names, m[1]+" ON "+m[2])
		}
	}
	return names
}

// ownTriggers extends ownFunctions with a CTE of the triggers that a migrator has created: those on Leasehold's tables
// that execute one of its functions.
const ownTriggers = ownFunctions + `, own_trigger AS (
  SELECT t.oid, format('%I ON %s', t.tgname, t.tgrelid::regclass) AS name FROM pg_trigger t JOIN pg_class c ON c.oid = t.tgrelid
  WHERE c.relnamespace = to_regnamespace('leasehold') AND c.relowner = to_regrole('leasehold_owner') AND NOT t.tgisinternal
    AND t.tgfoid IN (SELECT oid FROM own)
)`

const triggersExceptSQL = `-- name: TriggersExcept` + ownTriggers + `
SELECT name FROM own_trigger WHERE name <> ALL ($1::text[]) ORDER BY name`

const triggersUsingSQL = `-- name: TriggersUsing` + ownTriggers + `
SELECT name FROM own_trigger WHERE oid IN (
  SELECT objid FROM pg_depend WHERE classid = 'pg_trigger'::regclass AND refclassid = 'pg_proc'::regclass AND refobjid = ANY ($1::oid[]))
ORDER BY name`

// dropTriggers drops the triggers that query lists.
func dropTriggers[T any](ctx context.Context, conn *pgx.Conn, query string, arg []T) error {
	names, err := collect(ctx, conn, "list triggers", pgx.RowTo[string], query, arg)
	if err != nil || len(names) == 0 {
		return err
	}
	return runScript(ctx, conn, script{"DROP TRIGGER", "DROP TRIGGER " + strings.Join(names, "; DROP TRIGGER ")})
}

const enabledTriggersSQL = `-- name: EnabledTriggers
SELECT pg_get_triggerdef(t.oid, true) FROM pg_trigger t JOIN pg_class c ON c.oid = t.tgrelid
WHERE c.relnamespace = 'leasehold'::regnamespace AND NOT t.tgisinternal AND t.tgenabled IN ('O', 'A')`

// applyTriggers drops the triggers that want lacks, and creates those that are missing, disabled or different.
// Replacing a trigger blocks writes to its table until the commit, even if nothing changes.
func applyTriggers(ctx context.Context, conn *pgx.Conn, want source) error {
	if err := dropTriggers(ctx, conn, triggersExceptSQL, triggersIn(slices.Concat(want.triggers, want.schemaScripts())...)); err != nil {
		return err
	}
	installed, err := collect(ctx, conn, "read triggers", pgx.RowTo[string], enabledTriggersSQL)
	if err != nil {
		return err
	}
	for _, trigger := range want.triggers {
		definition := strings.Join(strings.Fields(strings.TrimSuffix(trigger.text, ";")), " ")
		if slices.Contains(installed, strings.Replace(definition, " OR REPLACE", "", 1)) {
			continue
		}
		if err := runScript(ctx, conn, trigger); err != nil {
			return err
		}
	}
	return nil
}
