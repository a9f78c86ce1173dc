package migrations

import (
	"context"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
)

// handoverFile returns the schema file that must commit together with the functions, or nil.
//
// A release that raises the minimum protocol may drop what the installed functions use, in its last schema file. If that file
// committed by itself and the functions then could not be replaced, neither release would work.
func (s source) handoverFile(before State) *version {
	last := len(s.versions) - 1
	raisesMinimum := before.Minimum > 0 && before.Minimum < s.minimum
	if !raisesMinimum || before.Version >= s.target() || strings.Contains(s.versions[last].text, "-- +goose NO TRANSACTION") {
		return nil
	}
	return &version{s.target(), s.schemaScripts()[last]}
}

const recordVersionSQL = `-- name: RecordVersion
INSERT INTO leasehold.schema_version (version_id, is_applied) VALUES ($1, true)`

// apply runs the file and records its version, as goose would. The caller has begun a transaction as the owner.
func (v version) apply(ctx context.Context, conn *pgx.Conn) error {
	for _, s := range []script{{"schema/" + v.name, v.text}, {"add columns to the archive tables", mirrorColumnsSQL}} {
		if err := runScript(ctx, conn, s); err != nil {
			return err
		}
	}
	if _, err := conn.Exec(ctx, recordVersionSQL, v.number); err != nil {
		return fmt.Errorf("record schema version %d: %w", v.number, err)
	}
	return nil
}
