//go:build ci

package docs_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
)

// withFiles replaces the content of each block that names a file with that file from folder.
func withFiles(t *testing.T, text, folder string) string {
	t.Helper()
	return doctest.Fence.ReplaceAllStringFunc(text, func(block string) string {
		m := doctest.Fence.FindStringSubmatch(block)
		if m[2] == "" {
			return block
		}
		content, err := os.ReadFile(filepath.Join(folder, m[2]))
		if err != nil {
			t.Fatal(err)
		}
		return fmt.Sprintf("```%s file=%s\n%s```", m[1], m[2], content)
	})
}

func shellBlock(commands string) string { return "```sh\n" + commands + "\n```\n" }

// insertBefore adds to a page in front of the first mark, which must exist.
func insertBefore(t *testing.T, page, mark, addition string) string {
	t.Helper()
	if !strings.Contains(page, mark) {
		t.Fatalf("the page has no %q", mark)
	}
	return strings.Replace(page, mark, addition+mark, 1)
}
