//go:build ci

package docs_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
)

func TestTransactionGuideExampleCompiles(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "shop.go")
	if err := os.WriteFile(file, []byte(doctest.Blocks(doctest.Read(t, "../../docs/guides/transactions.md"), "go")[0]), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), "go", "build", file).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
