package migrations

import (
	"context"
	"fmt"

	"github.com/pressly/goose/v3/database"
)

// versionStore accesses goose's version table. When it records a version, it also adds the migration's new columns to
// the archive tables. That is done here because goose has no other hook that runs inside each migration's transaction.
type versionStore struct{ database.StoreExtender }

func newVersionStore() (versionStore, error) {
	store, err := database.NewStore(database.DialectPostgres, "leasehold.schema_version")
	if err != nil {
		return versionStore{}, fmt.Errorf("open version table: %w", err)
	}
	extended, ok := store.(database.StoreExtender)
	if !ok {
		return versionStore{}, fmt.Errorf("open version table: %T cannot check that it exists", store)
	}
	return versionStore{extended}, nil
}

// mirrorColumnsSQL gives each archive table the columns that were added to its live table.
// The two must match at every commit: archiving copies whole rows.
// Older archived rows have NULL in the new columns.
const mirrorColumnsSQL = `-- name: MirrorColumns
DO $$
DECLARE
  v_statement text;
BEGIN
  FOR v_statement IN
    SELECT format('ALTER TABLE leasehold.%I ADD COLUMN %I %s %s', t.archive, a.attname, format_type(a.atttypid, a.atttypmod),
                  'COLLATE ' || nullif(a.attcollation, 0)::regcollation)
    FROM (VALUES ('agent_runs', 'archived_runs'), ('run_journal', 'archived_run_journal'),
                 ('run_events', 'archived_run_events'),
                 ('lease_journal', 'archived_lease_journal'), ('tool_operations', 'archived_operations'),
                 ('operation_journal', 'archived_operation_journal'), ('operation_desk', 'archived_operation_desk')) AS t(live, archive)
    JOIN pg_attribute a ON a.attrelid = to_regclass('leasehold.' || t.live) AND a.attnum > 0 AND NOT a.attisdropped
    WHERE NOT EXISTS (SELECT FROM pg_attribute b WHERE b.attrelid = to_regclass('leasehold.' || t.archive) AND b.attname = a.attname)
    ORDER BY t.archive, a.attnum
  LOOP
    EXECUTE v_statement;
  END LOOP;
END $$`

// Insert records that a migration was applied.
func (s versionStore) Insert(ctx context.Context, db database.DBTxConn, req database.InsertRequest) error {
	// Restore the short lock timeout. The migration may have raised it, to build an index concurrently.
	if _, err := db.ExecContext(ctx, shortLockTimeoutSQL); err != nil {
		return fmt.Errorf("reset lock timeout: %w", err)
	}
	if _, err := db.ExecContext(ctx, mirrorColumnsSQL); err != nil {
		return fmt.Errorf("add columns to the archive tables: %w", err)
	}
	return s.StoreExtender.Insert(ctx, db, req)
}
