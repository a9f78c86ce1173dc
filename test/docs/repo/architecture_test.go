package repo_test

import (
	"maps"
	"os"
	"regexp"
	"slices"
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

func TestArchitectureTableHasEachFolderOfTheTree(t *testing.T) {
	t.Parallel()
	_, table, _ := strings.Cut(architecturePage(t), "\n## Packages\n")
	var listed []string
	for _, row := range regexp.MustCompile(`(?m)^\| (\x60[^|]+) \|`).FindAllStringSubmatch(table, -1) {
		listed = append(listed, strings.Split(strings.ReplaceAll(row[1], "`", ""), ", ")...)
	}
	folders := map[string]bool{}
	for name := range files(t, `^(cmd|internal|migrations|pkg)/.*\.go$`) {
		folders[regexp.MustCompile(`^((internal|pkg)/)?\w+`).FindString(name)] = true
	}
	slices.Sort(listed)
	if tree := slices.Sorted(maps.Keys(folders)); !slices.Equal(listed, tree) {
		t.Errorf("the table has %v,\nand the tree has %v", listed, tree)
	}
}
