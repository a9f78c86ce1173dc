package migrations_test

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// A database that has applied a file never reads it again, so an edit would make old and new databases differ.
// At a release, run this in the folder schema: sha256sum *.sql >../testdata/released.sha256.
func TestReleasedSchemaFilesAreUnchanged(t *testing.T) {
	t.Parallel()
	list, err := os.ReadFile("testdata/released.sha256")
	if err != nil {
		t.Fatal(err)
	}
	released := slices.Collect(strings.Lines(string(list)))
	files, err := filepath.Glob("schema/*.sql")
	if len(released) == 0 || len(files) < len(released) {
		t.Fatalf("found %d schema files, and %d are released (%v)", len(files), len(released), err)
	}
	for i, want := range released {
		content, err := os.ReadFile(files[i])
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprintf("%x  %s\n", sha256.Sum256(content), filepath.Base(files[i])); got != want {
			t.Errorf("a released schema file has changed; restore it, and add a new file instead:\n got %swant %s", got, want)
		}
	}
}
