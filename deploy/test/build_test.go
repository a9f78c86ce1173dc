//go:build full

package deploy_test

import (
	"debug/elf"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// An image from scratch holds no loader: a program that needs one ends with "no
// such file or directory" on its own path.
func TestTheBuildCommandMakesStaticProgramsThatKnowTheirVersion(t *testing.T) {
	t.Parallel()
	out := build(t)
	for _, name := range []string{"worker", "dispatcher", "reconciler", "leasehold", "payments"} {
		program, err := elf.Open(filepath.Join(out, name))
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range program.Progs {
			if p.Type == elf.PT_INTERP || p.Type == elf.PT_DYNAMIC {
				t.Errorf("%s is not static", name)
			}
		}
		if err := program.Close(); err != nil {
			t.Error(err)
		}
	}
	text, err := exec.CommandContext(t.Context(), filepath.Join(out, "leasehold"), "version").CombinedOutput()
	if err != nil || !strings.Contains(string(text), "v9.8.7-test") {
		t.Errorf("leasehold version: %v, %q", err, text)
	}
}
