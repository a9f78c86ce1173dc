//go:build compat

package compat_test

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/leasehold/leasehold/migrations"
)

// sqlFiles returns the SQL files at or below a path in migrations, by name.
func sqlFiles(t *testing.T, p *tree, root string) map[string]string {
	t.Helper()
	dir, files := filepath.Join(p.Root, "migrations"), map[string]string{}
	err := fs.WalkDir(os.DirFS(dir), root, func(name string, _ fs.DirEntry, err error) error {
		if err == nil && filepath.Ext(name) == ".sql" {
			files[name] = readFile(t, dir, name)
		}
		return err
	})
	if err != nil || len(files) == 0 {
		t.Fatalf("no SQL in %s of %s: %v", root, dir, err)
	}
	return files
}

func TestReleasedSchemaFilesAreUnchanged(t *testing.T) {
	t.Parallel()
	forEachRelease(t, testReleasedSchemaFilesAreUnchanged)
}

func testReleasedSchemaFilesAreUnchanged(t *testing.T, release *tree) {
	now := sqlFiles(t, current, "schema")
	for name, content := range sqlFiles(t, release, "schema") {
		if now[name] != content {
			t.Errorf("migrations/%s is released and was changed: restore it and add a migration", name)
		}
	}
}

func TestProtocolIsRaisedWhenSQLChanged(t *testing.T) {
	t.Parallel()
	released := latest.protocol(t)
	for _, root := range []string{"roles.sql", "schema", "functions"} {
		if migrations.Protocol <= released && !maps.Equal(sqlFiles(t, latest, root), sqlFiles(t, current, root)) {
			t.Errorf("migrations/%s changed: raise migrations.Protocol above %d", root, released)
		}
	}
	if migrations.MinProtocol > released {
		t.Errorf("migrations.MinProtocol shuts out the release, which speaks protocol %d", released)
	}
}
