package migrations_test

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

// Archiving copies whole rows. It fails while only the live table has a new column, so a table and
// its archive must get it in one transaction.
func TestArchivedTablesGainColumnsOnlyInATransaction(t *testing.T) {
	t.Parallel()
	addColumn := regexp.MustCompile(`ALTER TABLE leasehold\.(agent_runs|run_journal|run_events|lease_journal|tool_operations|operation_journal|operation_desk)\s+ADD COLUMN`)
	files, err := filepath.Glob("schema/*.sql")
	if err != nil || len(files) == 0 {
		t.Fatalf("found %d schema files: %v", len(files), err)
	}
	for _, file := range files {
		sql, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if found := addColumn.Find(sql); found != nil && bytes.Contains(sql, []byte("+goose NO TRANSACTION")) {
			t.Errorf("%s has no transaction for %s", file, found)
		}
	}
}
