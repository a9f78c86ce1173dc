//go:build ci

package docs_test

import (
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/internal/testutil/pythontest"
)

// pythonEnviron is the environment of a reader who has installed Leasehold for Python.
func pythonEnviron(t *testing.T) []string {
	t.Helper()
	// The shared folder of test programs can have one named node, so it must not be on PATH.
	bin := t.TempDir()
	if err := os.Symlink(filepath.Join(programs.Folder(t, "leasehold"), "leasehold"), filepath.Join(bin, "leasehold")); err != nil {
		t.Fatal(err)
	}
	venv := pythontest.Venv(t, programs.Root, pythontest.ClientRequirements)
	return slices.Concat(userEnviron(t), pythontest.Environ(venv, programs.Root, "."),
		[]string{"PATH=" + bin + ":" + venv + "/bin:" + os.Getenv("PATH"), "PYTEST_PLUGINS=leasehold._pytest_plugin"})
}

func TestPythonCodeOfTheGuidesPassesItsTests(t *testing.T) {
	t.Parallel()
	doctest.Run(t, shellBlock(`cp "$LEASEHOLD"/examples/guides/*.{py,yaml} .; pytest -q`), pythonEnviron(t))
}

func TestPythonGuideRunsAsWritten(t *testing.T) {
	t.Parallel()
	guide := doctest.Read(t, "../../docs/guides/python.md")
	for _, name := range []string{"shop.py", "leasehold.yaml", "test_shop.py"} {
		if !strings.Contains(guide, "file="+name+"\n"+strings.TrimSpace(doctest.Read(t, "../../examples/python/"+name))+"\n```") {
			t.Errorf("the guide's %s differs from the example's", name)
		}
	}
	doctest.Run(t, guide, pythonEnviron(t))
}

// buildWheel packs $PROGRAM into a wheel, and sets WHEEL.
const buildWheel = "```sh\n" + `VERSION=1a2b3c-dirty "$LEASEHOLD/.ci/wheel.sh" "$PROGRAM" ` + runtime.GOOS + "_" + runtime.GOARCH + ` dist
WHEEL=$(echo dist/*.whl)` + "\n```\n"

func TestPythonQuickStartRunsFromTheWheel(t *testing.T) {
	t.Parallel()
	// TestReadmeMakeTargetsRunAsWritten runs the real `make wheel`.
	const fakeMake = `make() { test "$*" = wheel; mkdir dist/wheel; mv "$WHEEL" dist/wheel; }` + "\n"
	install := shellBlock(fakeMake + pythonInstallCommands(t) +
		`test "$(command -v leasehold)" -ef bin/venv/bin/leasehold; mkdir shop; cd shop`)
	page := doctest.Read(t, pythonQuickStart)
	program := filepath.Join(programs.Folder(t, "leasehold"), "leasehold")
	doctest.Run(t, buildWheel+install+page, append(userEnviron(t), "PROGRAM="+program, "PIP_COMPILE=false"))
}
