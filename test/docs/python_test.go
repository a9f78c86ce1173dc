//go:build full

package docs_test

import (
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
)

func TestPythonGuideRunsAsWritten(t *testing.T) {
	t.Parallel()
	guide := doctest.Read(t, "../../docs/guides/python.md")
	for _, name := range []string{"shop.py", "leasehold.yaml", "test_shop.py"} {
		if !strings.Contains(guide, "file="+name+"\n"+strings.TrimSpace(doctest.Read(t, "../../examples/python/"+name))+"\n```") {
			t.Errorf("the guide's %s differs from the example's", name)
		}
	}
	doctest.Run(t, guide, append(userEnviron(t), "PIP_COMPILE=false", "PYTHONDONTWRITEBYTECODE="))
}

// buildWheel packs $PROGRAM into a wheel, and sets WHEEL.
const buildWheel = "```sh\n" + `VERSION=1a2b3c-dirty "$LEASEHOLD/.ci/wheel.sh" "$PROGRAM" ` + runtime.GOOS + "_" + runtime.GOARCH + ` dist
WHEEL=$(echo dist/*.whl)` + "\n```\n"

func TestReadmeQuickStartRunsFromTheWheel(t *testing.T) {
	t.Parallel()
	const usedTheWheel = "```sh\ntest \"$(command -v leasehold)\" -ef venv/bin/leasehold\n```\n"
	program := filepath.Join(programs.Folder(t, "leasehold"), "leasehold")
	doctest.Run(t, buildWheel+doctest.Section(t, "../../README.md", "Quick start")+usedTheWheel,
		append(userEnviron(t), "PROGRAM="+program, "PIP_COMPILE=false"))
}
