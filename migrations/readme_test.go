package migrations_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
)

func TestReadmeGivesEachTableAPurposeAndWriters(t *testing.T) {
	t.Parallel()
	var listed []string
	for _, row := range regexp.MustCompile("(?m)^\\| `([^|]+)` \\| [^|]+ \\| [^|]+ \\|$").FindAllStringSubmatch(doctest.Read(t, "README.md"), -1) {
		listed = append(listed, strings.Split(row[1], "`, `")...)
	}
	slices.Sort(listed)
	tables := query[[]string](t, connect(t, migrated(t)),
		`SELECT array_agg(tablename::text ORDER BY tablename) FROM pg_tables WHERE schemaname = 'leasehold'`)
	if diff := cmp.Diff(tables, listed); diff != "" {
		t.Errorf("tables (-database +README.md):\n%s", diff)
	}
}
