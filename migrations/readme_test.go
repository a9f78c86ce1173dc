package migrations_test

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
)

func TestReadmesGiveEachTableAPurposeAndWriters(t *testing.T) {
	t.Parallel()
	var listed []string
	pages, _ := filepath.Glob("functions/*/README.md") // the pattern is valid
	for _, page := range append(pages, "README.md") {
		_, section, _ := strings.Cut(doctest.Read(t, page), "\n## Tables\n")
		section, _, _ = strings.Cut(section, "\n## ")
		for _, row := range regexp.MustCompile("(?m)^\\| `([^|]+)` \\| [^|]+ \\| [^|]+ \\|$").FindAllStringSubmatch(section, -1) {
			listed = append(listed, strings.Split(row[1], "`, `")...)
		}
	}
	slices.Sort(listed)
	tables := query[[]string](t, connect(t, migrated(t)),
		`SELECT array_agg(tablename::text ORDER BY tablename) FROM pg_tables WHERE schemaname = 'leasehold'`)
	if diff := cmp.Diff(tables, listed); diff != "" {
		t.Errorf("tables (-database +READMEs):\n%s", diff)
	}
}
