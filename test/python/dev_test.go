//go:build full

package python_test

import (
	"os"
	"testing"

	"github.com/leasehold/leasehold/test/clients"
)

// runDev runs a script whose function start runs `leasehold dev` with $flags, and whose function await waits for its output.
func runDev(t *testing.T, script string) {
	t.Helper()
	const functions = `unset $(compgen -e LEASEHOLD_)
export PATH=$VENV/bin:$PROGRAMS:$PATH
start() {
	: >dev.log
	env "$@" leasehold dev $flags 2>dev.log &
	dev=$!
	await Ctrl-C
}
await() { until grep -q "$1" dev.log; do kill -0 $dev; sleep 0.2; done; }
trap 'kill $dev 2>/dev/null && wait $dev; cat dev.log' EXIT
`
	// PostgreSQL's user must be able to enter it, which t.TempDir does not allow.
	dir, err := os.MkdirTemp("", "dev") //nolint:usetesting // see above
	if err == nil {
		t.Cleanup(func() { os.RemoveAll(dir) })
		err = os.Chmod(dir, 0o755)
	}
	if err != nil {
		t.Fatal(err)
	}
	clients.Installation{Dir: dir}.Start(t, functions+script, "VENV="+venv(t), "PROGRAMS="+programs.Folder(t, "leasehold"),
		"PYTHONPATH="+programs.Root+"/clients/python/src:"+programs.Root+"/test/python/testdata",
		"PYTHONDONTWRITEBYTECODE=", "PYTHONPYCACHEPREFIX="+programs.Root+"/bin/pycache").Wait()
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
