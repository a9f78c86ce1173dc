package docs_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
)

const readme = "../../README.md"

// The test runs every command of the README and the install page. Those for Python have their own test.
func TestReadmeMakeTargetsRunAsWritten(t *testing.T) {
	t.Parallel()
	pages := strings.Replace(doctest.Read(t, readme, "../../docs/install.md"), doctest.Section(t, readme, "Quick start"), "", 1)
	forPython := doctest.Blocks(doctest.Section(t, readme, "Install"), "sh")[0]
	if strings.Count(pages, forPython) != 2 {
		t.Fatal("the README and the install page differ in their commands for Python")
	}
	commands := shellCommands(strings.ReplaceAll(pages, forPython, ""))
	// CI runs `make test` as a stage of its own.
	const setUp = `cd "$LEASEHOLD"
unset LEASEHOLD MAKEFLAGS
make() { if [[ $* == test ]]; then grep 'make test$' .ci/run; else command make "$@"; fi; }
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
