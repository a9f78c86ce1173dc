//go:build k8s

package deploy_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// kubeLinter is built in its own module, so that its dependencies stay out of ours.
const kubeLinter = "golang.stackrox.io/kube-linter@v0.6.4"

func TestKubeLinterAcceptsManifests(t *testing.T) {
	t.Parallel()
	var module struct{ Dir string }
	out, err := exec.CommandContext(t.Context(), "go", "mod", "download", "-json", kubeLinter).Output()
	if err != nil || json.Unmarshal(out, &module) != nil {
		t.Fatalf("download %s: %v\n%s", kubeLinter, err, out)
	}
	program := filepath.Join(t.TempDir(), "kube-linter")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-C", module.Dir, "-o", program, "./cmd/kube-linter").CombinedOutput(); err != nil {
		t.Fatalf("build %s: %v\n%s", kubeLinter, err, out)
	}
	texts, err := rendered()
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range texts {
		file := filepath.Join(t.TempDir(), "manifest.yaml")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		args := []string{"lint", "--config", "kube-linter.yaml", "--fail-if-no-objects-found", file}
		if strings.HasPrefix(name, "base") {
			// Only overlays set image tags. The flag replaces the list in kube-linter.yaml.
			args = append(args, "--exclude", "latest-tag,env-var-secret,no-anti-affinity,unset-cpu-requirements")
		}
		if out, err := exec.CommandContext(t.Context(), program, args...).CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", name, err, out)
		}
	}
}
