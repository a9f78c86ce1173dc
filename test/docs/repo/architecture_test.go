package repo_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func architecturePage(t *testing.T) string {
	t.Helper()
	return files(t, "ARCHITECTURE.md")["ARCHITECTURE.md"]
}

func TestArchitecturePageLinksFunctionsToTheirFiles(t *testing.T) {
	t.Parallel()
	links := regexp.MustCompile("\\[`(?:\\w+\\.)?(\\w+)`\\]\\(([^)]+\\.(?:go|sql))\\)").FindAllStringSubmatch(architecturePage(t), -1)
	if len(links) == 0 {
		t.Fatal("the page links no function")
	}
	for _, link := range links {
		source, err := os.ReadFile(link[2])
		if err != nil || !regexp.MustCompile(`(?m)^(func (\(.*\) )?|CREATE OR REPLACE FUNCTION leasehold\.)`+link[1]+`[\[(]`).Match(source) {
			t.Errorf("%s does not define %s: %v", link[2], link[1], err)
		}
	}
}

func TestImportsPointDownTheArchitectureTable(t *testing.T) {
	t.Parallel()
	_, table, _ := strings.Cut(architecturePage(t), "\n## Packages\n")
	rows := map[string]int{}
	for i, row := range regexp.MustCompile(`(?m)^\| (\x60[^|]+) \|`).FindAllStringSubmatch(table, -1) {
		for path := range strings.SplitSeq(row[1], ", ") {
			rows[strings.Trim(path, "`")] = i
		}
	}
	rowOf := func(pkg string) int {
		for path := pkg; path != "."; path = filepath.Dir(path) {
			if row, ok := rows[path]; ok {
				return row
			}
		}
		t.Fatalf("%s is not in the table", pkg)
		return 0
	}
	for pkg, imports := range productImports(t) {
		for _, imported := range imports {
			if rowOf(imported) < rowOf(pkg) {
				t.Errorf("%s imports %s, which is above it", pkg, imported)
			}
		}
	}
}
