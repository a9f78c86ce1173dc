//go:build compat

package compat_test

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// releasedCommit is the release that the working tree must stay compatible with.
const releasedCommit = "9f4eb95"

const userWorker = "./test/compat/testdata/userworker"

var (
	released = &lab.Programs{Extra: []string{userWorker}}
	current  = &lab.Programs{Extra: []string{userWorker}}
)

func TestMain(m *testing.M) {
	if err := exportRelease(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(labtest.Run(m, current))
}

// exportRelease writes the released source to a fixed folder, so that Go's build cache serves it.
func exportRelease() error {
	cache, err := os.UserCacheDir()
	if err != nil {
		return err
	}
	released.Root = filepath.Join(cache, "leasehold", "release-"+releasedCommit)
	const script = `mkdir -p "$2/$3"; git archive "$1" | tar -x -C "$2"; cp "$3"/*.go "$2/$3"`
	cmd := exec.Command("bash", "-eo", "pipefail", "-c", script, "export", releasedCommit, released.Root, userWorker)
	cmd.Dir = "../.."
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("export commit %s (in a shallow clone, run git fetch --unshallow): %w\n%s", releasedCommit, err, out)
	}
	return nil
}

// output runs a command that must succeed and returns its standard output.
func output(t *testing.T, dir, name string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	var stderr bytes.Buffer
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %v: %v\n%s%s", filepath.Base(name), args, err, out, &stderr)
	}
	return string(bytes.TrimSpace(out))
}

// goTool returns the path of a tool from tools/go.mod.
func goTool(t *testing.T, name string) string {
	t.Helper()
	return output(t, current.Root, "go", "tool", "-n", "-modfile=tools/go.mod", name)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readFile(t *testing.T, path ...string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(path...))
	check(t, err)
	return string(content)
}
