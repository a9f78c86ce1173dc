//go:build suite && frameworks

package python_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/internal/testutil/wiretest"
	"github.com/leasehold/leasehold/test/clients"
)

func TestFrameworkGuide(t *testing.T) {
	t.Parallel()
	guide := doctest.Read(t, "../../docs/guides/frameworks-python.md", "../../docs/guides/framework-tools.md")
	t.Run("snippets", func(t *testing.T) {
		t.Parallel()
		unindented := func(code string) string { return strings.Join(strings.Fields(code), " ") }
		tested := unindented(doctest.Read(t, "testdata/frameworks/*.py", "../../examples/frameworks/*.py", "../../examples/frameworks/*.yaml"))
		for _, block := range append(doctest.Blocks(guide, "python"), doctest.Blocks(guide, "yaml")...) {
			if !strings.Contains(tested, unindented(block)) {
				t.Errorf("no test runs these lines of the guide:\n%s", block)
			}
		}
	})
	t.Run("example", func(t *testing.T) {
		t.Parallel()
		// pip installs the pinned versions, and free ports replace those of the guide.
		const setUp = `unset PYTHONDONTWRITEBYTECODE $(compgen -e LEASEHOLD_)
export PATH=$PROGRAMS:$PATH PIP_COMPILE=false PIP_CONSTRAINT=$LEASEHOLD/test/python/testdata/frameworks/requirements/all.txt
python3 -m venv venv && . venv/bin/activate
pip install "$LEASEHOLD/clients/python[app]"
`
		const afterInstall = `echo 'from frameworks import offline; offline.enforce()' >sitecustomize.py
export PYTHONPATH=$PWD:$LEASEHOLD/test/python/testdata PYTHONPYCACHEPREFIX=$PWD/pycache
trap 'kill $(jobs -p); wait' EXIT
`
		blocks := doctest.Blocks(guide, "sh")
		commands := blocks[0] + afterInstall + strings.Join(blocks[1:], "\n")
		commands = strings.Replace(commands, "python3 model.py 8099", `sed -i "s/8099/$PORT/" leasehold.yaml; python3 model.py $PORT`, 1)
		commands = strings.ReplaceAll(commands, "127.0.0.1:8088", wiretest.ReserveAddress(t))
		port := wiretest.ReservePort(t)
		clients.Installation{Dir: t.TempDir()}.Start(t, setUp+commands+"\n"+`[[ $(cat refunds.log) == "$OUTPUT" ]]`,
			"LEASEHOLD="+programs.Root, "PROGRAMS="+programs.Folder(t, "leasehold"),
			"PORT="+port, "OUTPUT="+strings.TrimSpace(doctest.Blocks(guide, "text")[0])).Wait()
	})
}
