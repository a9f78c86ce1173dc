package docs_test

import (
	"bytes"
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
)

// The program of the workflow guide and the declarations of all three guides form one package.
func TestWorkflowGuideExamplesCompileAndTheirUnitTestPasses(t *testing.T) {
	t.Parallel()
	files := map[string]string{"guide_test.go": `package main
import ("context"; "errors"; "fmt"; "testing"; "time"
	"github.com/leasehold/leasehold/pkg/workflow"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest")
`}
	for _, guide := range []string{"workflows", "signals-and-children", "testing-workflows"} {
		text, err := os.ReadFile("../../docs/guides/" + guide + ".md")
		if err != nil {
			t.Fatal(err)
		}
		for _, block := range doctest.Fence.FindAllStringSubmatch(string(text), -1) {
			if block[1] == "go" && strings.Contains(block[3], "func ") {
				files[cmp.Or(block[2], "guide_test.go")] += block[3]
			}
		}
	}
	dir, args := t.TempDir(), []string{"test", "-vet=off", "-v", "-run=TestRefund"}
	for name, content := range files {
		args = append(args, filepath.Join(dir, name))
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if out, err := exec.CommandContext(t.Context(), "go", args...).CombinedOutput(); err != nil || !bytes.Contains(out, []byte("PASS: TestRefund")) {
		t.Fatalf("%v\n%s", err, out)
	}
}
