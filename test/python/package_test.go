//go:build suite

package python_test

import (
	"testing"

	"github.com/leasehold/leasehold/test/clients"
)

const (
	prepare = `unset PYTHONDONTWRITEBYTECODE $(compgen -e LEASEHOLD_)
python3 -m venv --without-pip venv
export PATH=$PWD/venv/bin:$PROGRAMS:$PATH
install() { "$TOOLS/bin/pip" --python venv install -q --no-compile -c "$REPO/clients/python/requirements-dev.txt" pytest "$@"; }
`
	fromWheel = `"$TOOLS/bin/pip" wheel -q --no-deps "$REPO/clients/python"
install "$(echo ./leasehold-*.whl)[app]"
`
	fromGit = `install "leasehold[app] @ git+file://localhost$REPO#subdirectory=clients/python"
`
	// The app is killed on the way, and dev starts it again.
	runExample = `cp "$ROOT"/examples/python/*.{py,yaml} .
pytest -q test_shop.py
leasehold dev --app shop:app --config leasehold.yaml --ephemeral 2>dev.log &
trap 'kill $!; wait $!; cat dev.log' EXIT
until leasehold run list >/dev/null 2>&1; do kill -0 $!; sleep 0.5; done
kill -9 "$(awk '/^app workflows/ { print $4 }' dev.log)"
echo '{"task_id": "a", "workflow": "checkout", "input": {"id": "a", "cents": 5}}' >a.json
leasehold task create -f a.json
until [[ $(leasehold operation list --needs-approval) ]]; do sleep 0.5; done
leasehold operation approve --tool ship --reason test
leasehold task create -f a.json --wait | grep parcel-a
[[ $(cut -d' ' -f1 effects.log | xargs) == "charge ship" ]]
`
	runTests = `cp -R "$REPO/clients/python/tests/app" tests
pytest -q --tb=short `
	// TestStalledToolsRunNoAbandonedCall runs test_unruly_tools.py.
	otherTests = "tests --ignore tests/test_examples.py --ignore tests/test_unruly_tools.py"
)

func TestInstalledPackage(t *testing.T) {
	t.Parallel()
	for name, script := range map[string]string{
		"passes its tests":              fromWheel + runTests + otherTests,
		"runs its docstrings":           fromWheel + runTests + "tests/test_examples.py",
		"runs the example from a wheel": fromWheel + runExample,
		"runs the example from git":     fromGit + runExample,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			clients.Installation{Dir: t.TempDir()}.Start(t, prepare+script,
				"ROOT="+programs.Root, "REPO="+clients.Snapshot(t, programs.Root), "TOOLS="+venv(t), "PROGRAMS="+programs.Folder(t, "leasehold")).Wait()
		})
	}
}
