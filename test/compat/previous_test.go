//go:build compat

package compat_test

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/leasehold/leasehold/test/lab"
)

// previousCommit is the previous release, 0.9. It is the only one that the tests build.
const previousCommit = "9700fc44"

// exportPrevious writes the source of the previous release into a new folder. If paths are given, it writes only those.
func exportPrevious(t *testing.T, paths ...string) (root string) {
	t.Helper()
	root = t.TempDir()
	const script = `git cat-file -e "$1" || { echo 'in a shallow clone, run git fetch --unshallow' >&2; exit 1; }
		git archive "$1" "${@:3}" | tar -x -C "$2"`
	output(t, current.Root, "bash", append([]string{"-eo", "pipefail", "-c", script, "export", previousCommit, root}, paths...)...)
	return root
}

// previousPrograms builds the working tree's program "fleet" against the previous release, with that release's toolchain.
func previousPrograms(t *testing.T) *lab.Programs {
	t.Helper()
	root := exportPrevious(t)
	check(t, os.RemoveAll(filepath.Join(root, fleetFolder)))
	check(t, os.CopyFS(filepath.Join(root, fleetFolder), os.DirFS(filepath.Join(current.Root, fleetFolder))))
	toolchain := regexp.MustCompile(`(?m)^toolchain (\S+)$`).FindStringSubmatch(readFile(t, root, "go.mod"))
	if toolchain == nil {
		t.Fatalf("the go.mod of %s names no toolchain", previousCommit)
	}
	return &lab.Programs{
		Root: root, Extra: []string{fleetFolder}, BuildEnviron: []string{"GOTOOLCHAIN=" + toolchain[1]},
		Dir: filepath.Join(current.Root, "bin", "test-"+previousCommit), // later runs need not link it again
	}
}
