//go:build suite

package python_test

import (
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/creack/pty"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/internal/testutil/wiretest"
	"github.com/leasehold/leasehold/test/lab"
)

// terminal is an interactive shell on a pseudo-terminal.
type terminal struct {
	t      *testing.T
	keys   io.Writer
	screen string // a file
	// seen is the length of the output that enter has passed.
	seen int
}

func openTerminal(t *testing.T, dir string) *terminal {
	t.Helper()
	screen, err := os.Create(filepath.Join(dir, "screen"))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	shell := exec.CommandContext(ctx, "bash", "--norc", "-i")
	shell.Dir = dir
	shell.Env = append(append(os.Environ(), devEnviron(t)...), "TERM=dumb", "HISTFILE=")
	tty, err := pty.Start(shell)
	if err != nil {
		t.Fatal(err)
	}
	go io.Copy(screen, tty)
	t.Cleanup(func() {
		shell.Process.Signal(syscall.SIGHUP) // the shell passes it on to its jobs
		shell.Wait()
		cancel()
		tty.Close()
		screen.Close()
		if t.Failed() {
			t.Log(doctest.Read(t, screen.Name()))
		}
	})
	return &terminal{t: t, keys: tty, screen: screen.Name()}
}

// enter types a line, and waits for each text in turn.
func (s *terminal) enter(line string, texts ...string) {
	s.t.Helper()
	io.WriteString(s.keys, line+"\n")
	for _, text := range texts {
		lab.Until(s.t, "the terminal shows "+text, func() bool {
			before, _, found := strings.Cut(doctest.Read(s.t, s.screen)[s.seen:], text)
			if found {
				s.seen += len(before) + len(text)
			}
			return found
		})
	}
}

func TestBreakpointsOpenPdbOnTheTerminalOfDev(t *testing.T) {
	t.Parallel()
	s := openTerminal(t, devFolder(t))
	s.enter(devSetup + `cp "$TESTDATA/paused.py" mine.py`)
	s.enter("leasehold dev --app mine:app --reload --ephemeral &", "Ctrl-C")
	// In the background, the breakpoint leaves the input to the shell.
	s.enter("echo '{task_id: a, workflow: count, input: 20}' | leasehold task create -f - --wait | sed s/^/result=/ &", "type `fg`")
	s.enter("fg %1; echo exit=$?", "count()", "(Pdb)")
	s.enter("p n * 1001", "20020", "(Pdb)")
	s.enter("continue", "add_one()", "(Pdb)")
	s.enter("!n = 49", "(Pdb)")
	s.enter("continue", "`timeout` keeps running", "double()", "(Pdb)")

	s.enter(`!import os, time; os.system("sed -i /^....breakpoint/d mine.py"); time.sleep(1.5); print(n * 1001)`, "50050", "(Pdb)")
	if strings.Contains(doctest.Read(t, s.screen), "has changed") {
		t.Error("the reload did not wait for the debugger")
	}
	s.enter("continue", "reloaded mine:app")
	s.seen = 0 // the result can come before the reload, or after it
	s.enter("", "result=100")
	s.enter("\x03", "exit=0")
}

func TestEditorAttachesAsTheGuideSays(t *testing.T) {
	t.Parallel()
	guide := strings.NewReplacer("5678", wiretest.ReservePort(t), "5679", wiretest.ReservePort(t)).
		Replace(doctest.Read(t, programs.Root+"/docs/guides/debugging-python.md"))
	runDev(t, `flags='--app mine:app --reload --ephemeral'
python3 -m pip install -q --no-compile --target . debugpy==1.8.23
cp "$TESTDATA/paused.py" mine.py
cat >editor.py <<END
`+doctest.Blocks(guide, "python")[0]+`END
cat >launch.json <<END
`+doctest.Blocks(guide, "json")[0]+`END
debug() {
	: >stops
	echo "{task_id: task-$1, workflow: count, input: 20}" | leasehold task create -f - --wait --timeout 2m & waiter=$!
	for role in workflows tools; do
		await "Attach the debugger to the $role" $1
		python3 -u "$TESTDATA/editor_client.py" $role >>stops &
	done
	wait $waiter
	diff <(xargs <stops) <(echo count=20 add_one=20 double=21)
}
start PYTHONBREAKPOINT=editor.pause
debug 1
touch mine.py
await reloaded
debug 2
`)
}
