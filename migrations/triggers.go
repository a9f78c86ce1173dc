package migrations

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
)

var triggerStatement = regexp.MustCompile(`(?ms)^CREATE OR REPLACE TRIGGER .*?;$`)

// splitTriggers takes the trigger statements out of a function file. It leaves their line
// breaks in place, so that errors report the right line.
func splitTriggers(file script) (rest script, triggers []script) {
	file.text = triggerStatement.ReplaceAllStringFunc(file.text, func(statement string) string {
		triggers = append(triggers, script{name: "trigger " + strings.Fields(statement)[4] + " of " + file.name, text: statement})
		return strings.Repeat("\n", strings.Count(statement, "\n"))
	})
	return file, triggers
}

const enabledTriggersSQL = `-- name: EnabledTriggers
SELECT pg_get_triggerdef(t.oid, true) FROM pg_trigger t JOIN pg_class c ON c.oid = t.tgrelid
WHERE c.relnamespace = 'leasehold'::regnamespace AND NOT t.tgisinternal AND t.tgenabled IN ('O', 'A')`

// applyTriggers creates the triggers that are missing, disabled or different. Replacing a
// trigger blocks writes to its table until the commit, even if nothing changes.
func applyTriggers(ctx context.Context, conn *pgx.Conn, triggers []script) error {
	installed, err := collect(ctx, conn, "read triggers", pgx.RowTo[string], enabledTriggersSQL)
	if err != nil {
		return err
	}
	for _, trigger := range triggers {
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
