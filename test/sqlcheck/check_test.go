//go:build ci

package sqlcheck_test

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
)

func TestMain(m *testing.M) { pgtest.Main(m) }

// findingsSQL checks a trigger function once for each of its triggers. One that branches on the table's name has
// lines for other tables, so a line of it counts only if it is wrong for all of them.
const findingsSQL = `
WITH checked AS MATERIALIZED (
  SELECT p.oid, p.proname, p.prosrc ~ 'TG_TABLE_NAME = ' AS branches, t.oid AS trigger, t.tgrelid, t.tgoldtable, t.tgnewtable,
         count(*) OVER (PARTITION BY p.oid) AS triggers
  FROM pg_proc p JOIN pg_language l ON l.oid = p.prolang LEFT JOIN pg_trigger t ON t.tgfoid = p.oid
  WHERE l.lanname = 'plpgsql' AND p.pronamespace = 'leasehold'::regnamespace
)
SELECT format('%s, line %s: %s', f.proname, c.lineno, min(c.message))
FROM checked f, plpgsql_check_function_tb(f.oid, coalesce(f.tgrelid, 0), fatal_errors => false, security_warnings => true,
                                          oldtable => f.tgoldtable, newtable => f.tgnewtable) c
WHERE c.level IN ('error', 'security')
GROUP BY f.oid, f.proname, f.branches, f.triggers, c.lineno
HAVING NOT f.branches OR count(DISTINCT f.trigger) = f.triggers
ORDER BY 1`

// plantedSQL shows that the check finds an error in a branch that never runs.
const plantedSQL = `
CREATE FUNCTION leasehold.planted() RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  IF random() > 1 THEN
    PERFORM no_such_column FROM leasehold.agent_runs;
  END IF;
END $$`

func TestFunctionsPassPlpgsqlCheck(t *testing.T) {
	t.Parallel()
	conn := pgtest.New(t).Conn(t, "superuser")
	if _, err := conn.Exec(t.Context(), "CREATE EXTENSION plpgsql_check;"+plantedSQL); err != nil {
		t.Fatalf("this test needs the extension plpgsql_check (.ci/setup.sh test installs it): %v", err)
	}
	rows, _ := conn.Query(t.Context(), findingsSQL) // CollectRows returns the error
	findings, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		t.Fatal(err)
	}
	if len(findings) != 1 || !strings.HasPrefix(findings[0], "planted,") {
		t.Errorf("want only the planted error, got:\n%s", strings.Join(findings, "\n"))
	}
}
