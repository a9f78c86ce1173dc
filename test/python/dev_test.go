//go:build suite

package python_test

import (
	"os"
	"testing"

	"github.com/leasehold/leasehold/test/clients"
)

const devSetup = `unset VIRTUAL_ENV PYTHONBREAKPOINT $(compgen -e LEASEHOLD_)
export PATH=$VENV/bin:$PROGRAMS:$PATH
`

// runDev runs a script whose function start runs `leasehold dev` with $flags. Its function await waits until
// that has printed a pattern, once or a given number of times. Long calls must end once the file "finish" exists.
func runDev(t *testing.T, script string) {
	t.Helper()
	const functions = `start() {
	: >dev.log
	env "$@" leasehold dev $flags 2>dev.log &
	dev=$!
	await Ctrl-C
}
await() {
	local end=$((SECONDS + 120))
	until (($(grep -c "$1" dev.log) >= ${2:-1})); do kill -0 $dev; ((SECONDS < end)); sleep 0.2; done
}
trap 'echo "last command: $BASH_COMMAND"; cat dev.log; touch finish; if kill $dev 2>/dev/null; then wait $dev; fi' EXIT
`
	clients.Installation{Dir: devFolder(t)}.Start(t, devSetup+functions+script, devEnviron(t)...).Wait()
}

// devFolder returns a folder that PostgreSQL's user can enter, which t.TempDir does not allow.
func devFolder(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "dev") //nolint:usetesting // see above
	if err == nil {
		t.Cleanup(func() { os.RemoveAll(dir) })
		err = os.Chmod(dir, 0o755)
	}
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

func devEnviron(t *testing.T) []string {
	t.Helper()
	testdata := programs.Root + "/test/python/testdata"
	return []string{
		"VENV=" + venv(t), "PROGRAMS=" + programs.Folder(t, "leasehold"), "TESTDATA=" + testdata,
		"PYTHONPATH=" + programs.Root + "/clients/python/src:" + testdata,
		"PYTHONDONTWRITEBYTECODE=", "PYTHONPYCACHEPREFIX=" + programs.Root + "/bin/pycache",
	}
}

func TestDevOfAnInactiveVenvIsReadyForTheFirstCommand(t *testing.T) {
	t.Parallel()
	runDev(t, `python3 -m venv --without-pip own
echo "$VENV"/lib/*/site-packages >"$(echo own/lib/*/site-packages)/dependencies.pth"
mkdir other
ln -s "$PROGRAMS/leasehold" own/bin
ln -s /bin/false other/python3
PATH=$PWD/other:$PATH
own/bin/leasehold dev --app paused:app --ephemeral 2>dev.log & dev=$!
until [[ -e .leasehold/leasehold.yaml ]]; do kill -0 $dev; sleep 0.01; done
[[ $(echo '{task_id: a, workflow: count, input: 20}' | leasehold task create -f - --wait --timeout 1m 2>&1) == 42 ]]
await 'breakpoint() at paused.py:.* is skipped' 3

own/bin/python -c 'from leasehold._app.engine import _find_program; print(_find_program())' | grep own/bin/leasehold
if VIRTUAL_ENV=other own/bin/leasehold tool entries --app paused:app; then exit 1; fi
`)
}

func TestDevReportsMisfitsAndStillRuns(t *testing.T) {
	t.Parallel()
	runDev(t, `flags='--app edited:app'
start
echo '{"task_id": "a", "workflow": "buggy"}' | leasehold task create -f -
until leasehold run export a | grep -q '"signal"'; do sleep 0.2; done
kill $dev; wait $dev
if grep checked dev.log; then exit 1; fi

start EDITED=1
await 'misfit: 1 run of buggy'
if grep 'is not ready' dev.log; then exit 1; fi
leasehold run list
kill $dev; wait $dev
`)
}

func TestDevDrainsALongCallUntilASecondInterrupt(t *testing.T) {
	t.Parallel()
	runDev(t, `flags='--config slow.yaml --set dispatcher.drain_timeout=100ms'
cat >slow.yaml <<END
tools:
  - name: render
    kind: exec
    config: {dir: $PWD, timeout: 10m, command: [/bin/sh, -c, 'touch began; until rm finish; do sleep 0.2; done; echo 1']}
END
interrupt_call() {
	echo "{task_id: $1, workflow: plan, input: {steps: [{id: s, tool: render, request: {}}]}}" | leasehold task create -f -
	until rm began 2>/dev/null; do sleep 0.2; done
	kill -INT $dev
	await 'Ctrl-C again'
}

start
interrupt_call drained
touch finish
wait $dev

start
leasehold operation list --status succeeded | grep render
interrupt_call abandoned
kill -INT $dev
if wait $dev; then exit 1; fi
grep 'dispatcher was killed' dev.log
`)
}
