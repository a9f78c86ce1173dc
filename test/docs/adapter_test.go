//go:build ci

package docs_test

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	// What is built below, and `go test` does not see.
	"github.com/leasehold/leasehold/internal/testutil/doctest"
	_ "github.com/leasehold/leasehold/pkg/command"
	_ "github.com/leasehold/leasehold/pkg/tools/toolstest"
)

var update = flag.Bool("update", false, "write the example's files into docs/guides/writing-an-adapter.md")

const (
	toolsPage = "../../docs/guides/writing-an-adapter.md"
	example   = "../../examples/customadapter"
)

func TestAdapterGuideFilesMatchTheExample(t *testing.T) {
	t.Parallel()
	text := doctest.Read(t, toolsPage)
	want := withFiles(t, text, example)
	if text == want {
		return
	}
	if !*update {
		t.Fatal("docs/guides/writing-an-adapter.md shows other files than examples/customadapter has: go test -tags ci ./test/docs -run Files -update")
	}
	if err := os.WriteFile(toolsPage, []byte(want), 0o644); err != nil {
		t.Fatal(err)
	}
}

// The test starts as a new user would, with an empty folder and this checkout.
func TestAdapterGuideRunsAsWritten(t *testing.T) {
	// Read the files that the guide copies, so that `go test` invalidates its cache when they
	// change.
	for _, file := range []string{"ticket/ticket.go", "ticket/factory.go", "ticket/desk_test.go", "ticket/ticket_test.go", "desk/main.go"} {
		if _, err := os.ReadFile(filepath.Join(example, file)); err != nil {
			t.Fatal(err)
		}
	}
	doctest.Run(t, doctest.Read(t, toolsPage), userEnviron(t))
}

func goEnv(t *testing.T, name string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "go", "env", name).Output()
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(out))
}
