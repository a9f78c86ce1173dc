//go:build compat

package compat_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Each later release adds a column and a trigger to a busy table, and replaces all functions. The test binary of package
// migrations runs the real migrator on a folder of SQL.
func TestFleetUnderLoadWorksThroughAdditiveMigrations(t *testing.T) {
	t.Parallel()
	migrator, dir := filepath.Join(t.TempDir(), "migrator"), t.TempDir()
	output(t, current.Root, "go", "test", "-c", "-vet=off", "-ldflags=-w", "-o", migrator, "./migrations")
	check(t, os.CopyFS(dir, os.DirFS(filepath.Join(current.Root, "migrations"))))
	f := installFleet(t, current)
	processes := f.start(current)
	stopLoad := f.startLoad()
	f.awaitProgress(30)

	for i, table := range []string{
		"agent_runs", "tool_operations", "worker_leases", "run_journal", "run_queue",
		"operation_journal", "lease_journal", "agent_tasks", "run_waits", "database_gate",
	} {
		writeFile(t, filepath.Join(dir, fmt.Sprintf("schema/%d_later.sql", 9000+i)),
			"-- +goose Up\nALTER TABLE leasehold."+table+" ADD COLUMN later text;")
		writeFile(t, filepath.Join(dir, fmt.Sprintf("functions/z%d.sql", i)),
			"CREATE OR REPLACE TRIGGER later BEFORE UPDATE OF later ON leasehold."+table+" FOR EACH ROW EXECUTE FUNCTION leasehold.refuse_illegal('frozen');")
		if applied := output(t, dir, "env", "MIGRATIONS_TEST_DIR="+dir, migrator, f.db.DSN("superuser")); strings.TrimSpace(applied) != "1" {
			t.Fatalf("applied %s migrations, want 1", applied)
		}
		f.awaitProgress(15)
	}

	// A pod may restart before it is replaced.
	stop(t, processes...)
	processes = append(processes, f.start(current)...)
	f.awaitProgress(30)
	stopLoad()
	f.checkAllDone(current)
	trouble := regexp.MustCompile(`.*(SQLSTATE|"level":"ERROR"|attempt failed).*`)
	for _, p := range processes {
		for _, line := range trouble.FindAllString(strings.Join(p.Log(), "\n"), -1) {
			t.Errorf("%s: %s", p.Name, line)
		}
	}
}
