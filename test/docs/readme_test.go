//go:build release

package docs_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
)

// The test runs every command of the README and the install page. The quick start and the Python install have their own tests.
func TestReadmeMakeTargetsRunAsWritten(t *testing.T) {
	t.Parallel()
	pages := strings.Replace(doctest.Read(t, readme, installPage), doctest.Section(t, readme, "Quick start"), "", 1)
	forPython := pythonInstallCommands(t)
	commands := shellCommands(strings.ReplaceAll(pages, forPython, ""))
	// CI runs `make test` as a stage of its own.
	const setUp = `cd "$LEASEHOLD"
unset LEASEHOLD MAKEFLAGS
make() { if [[ $* == test ]]; then grep "make test'" .ci/run; else command make "$@"; fi; }
`
	const check = `test "$(command -v leasehold)" = "$GOPATH/bin/leasehold"
test "$(command -v payments)" = "$GOPATH/bin/payments"
test -d "$LEASEHOLD/clients/python"
leasehold version
make wheel
test -s dist/wheel/leasehold-*.whl
`
	gopath := t.TempDir()
	out := doctest.Run(t, "```sh\n"+setUp+strings.Join(commands, "")+check+"```\n",
		append(userEnviron(t), "GOPATH="+gopath, "GOBIN="+gopath+"/bin", "GOMODCACHE="+goEnv(t, "GOMODCACHE")))
	if !strings.Contains(out, `"demo":"ok"`) {
		t.Error("the demo did not report success")
	}
}
