//go:build compat

package compat_test

import (
	"encoding/json"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/leasehold/leasehold/migrations"
	"github.com/leasehold/leasehold/test/lab"
)

// sqlFiles returns the matching files under migrations, by name.
func sqlFiles(t *testing.T, p *lab.Programs, pattern string) map[string]string {
	t.Helper()
	dir := filepath.Join(p.Root, "migrations")
	names, err := fs.Glob(os.DirFS(dir), pattern)
	if err != nil || len(names) == 0 {
		t.Fatalf("no %s in %s: %v", pattern, dir, err)
	}
	files := map[string]string{}
	for _, name := range names {
		files[name] = readFile(t, dir, name)
	}
	return files
}

func TestReleasedSchemaFilesAreUnchanged(t *testing.T) {
	t.Parallel()
	now := sqlFiles(t, current, "schema/*.sql")
	for name, content := range sqlFiles(t, released, "schema/*.sql") {
		if now[name] != content {
			t.Errorf("migrations/%s is released and was changed: restore it and add a migration", name)
		}
	}
}

func TestProtocolIsRaisedWhenSQLChanged(t *testing.T) {
	t.Parallel()
	var release struct{ Protocol int }
	check(t, json.Unmarshal([]byte(released.Run(t, t.TempDir(), nil, "leasehold", "version", "-o", "json").Must(t)), &release))
	for _, pattern := range []string{"roles.sql", "schema/*.sql", "functions/*.sql"} {
		if migrations.Protocol <= release.Protocol && !maps.Equal(sqlFiles(t, released, pattern), sqlFiles(t, current, pattern)) {
			t.Errorf("migrations/%s changed: raise migrations.Protocol above %d", pattern, release.Protocol)
		}
	}
	if migrations.MinProtocol > release.Protocol {
		t.Errorf("migrations.MinProtocol shuts out the release, which speaks protocol %d", release.Protocol)
	}
}
