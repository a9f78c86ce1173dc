//go:build compat

package compat_test

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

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

// functionsSQL describes each function, with a digest of its definition and privileges.
const functionsSQL = `SELECT string_agg(f.line, chr(10) ORDER BY f.line) FROM (
  SELECT p.oid::regprocedure || ' ' || md5(pg_get_functiondef(p.oid) || (SELECT array_agg(a::text ORDER BY a::text)::text FROM unnest(p.proacl) a))
  FROM pg_proc p WHERE p.pronamespace = 'leasehold'::regnamespace) f(line)`

// A function that was renamed since the last release must not stay behind.
func TestUpgradeLeavesTheFunctionsOfANewDatabase(t *testing.T) {
	t.Parallel()
	fresh, upgraded := newSite(t, current, ""), newSite(t, latest, "")
	upgraded.new.migrate()
	if diff := cmp.Diff(fresh.new.Text(functionsSQL), upgraded.new.Text(functionsSQL)); diff != "" {
		t.Errorf("list a renamed function in migrations/functions/dropped.sql (-new database +upgraded):\n%s", diff)
	}
}
