package migrations_test

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

func TestInterruptedMigrationRebuildsOnlyItsInvalidIndex(t *testing.T) {
	t.Parallel()
	const firstResumable = 26 // the earlier files are released
	build := regexp.MustCompile(`CREATE (?:UNIQUE )?INDEX CONCURRENTLY (?:IF NOT EXISTS )?(\w+)`)
	dsn := database(t)
	conn := connect(t, dsn)
	validIndexes := func() map[string]string {
		return query[map[string]string](t, conn, `SELECT jsonb_object_agg(indexrelid::regclass, indexrelid::text) FROM pg_index WHERE indisvalid`)
	}
	fsys := files(nil)
	delete(fsys, "schema/0001_create_log.sql")
	schema, _ := filepath.Glob("schema/*.sql")
	checked := 0
	for version, name := range append([]string{"roles.sql"}, schema...) {
		sql, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		fsys[name] = text(string(sql))
		if version < firstResumable {
			continue
		}
		for _, match := range build.FindAllStringSubmatch(string(sql), -1) {
			index := "leasehold." + match[1]
			up(t, fsys, dsn)
			mustExec(t, conn, `UPDATE pg_index SET indisvalid = false WHERE indexrelid = to_regclass($1)`, index)
			mustExec(t, conn, `DELETE FROM leasehold.schema_version WHERE version_id = $1`, version)
			finished := validIndexes()
			up(t, fsys, dsn)
			after := validIndexes()
			if after[index] == "" {
				t.Errorf("%s leaves %s invalid", name, index)
			}
			delete(after, index)
			if !maps.Equal(after, finished) {
				t.Errorf("%s rebuilds a finished index along with %s", name, index)
			}
			checked++
		}
	}
	if checked == 0 {
		t.Error("found no concurrent build")
	}
}
