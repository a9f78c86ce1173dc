//go:build compat

package compat_test

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/internal/testutil/wiretest"
	"github.com/leasehold/leasehold/test/clients"
	"github.com/leasehold/leasehold/test/lab"
)

// The server is always the working tree's, and the programs are always the release's.
func TestClientsRunTheReleasedPrograms(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, 4, func(t *testing.T, release *tree) {
		guide := guideFiles(readFile(t, release.Root, "docs/guides/applications.md"))
		for origin, source := range map[string]string{"released": release.Root, "current": clients.Snapshot(t, current.Root)} {
			for _, c := range []struct {
				method   clients.Method
				runGuide func(*testing.T, *clients.Server, clients.Installation)
			}{
				{clients.PythonWheel, runPythonGuide},
				{clients.NodeTarball, runNodeGuide},
			} {
				t.Run(origin+" "+c.method.Name, func(t *testing.T) {
					t.Parallel()
					installed := c.method.Install(t, source, release.Root)
					server := clients.StartServer(t, &current.Programs)
					server.FollowRefund(installed)
					if release.guidesExample {
						// The page uses both clients. npm builds in source, so it must not run beside the other npm.
						if c.method == clients.NodeTarball {
							runApplicationGuide(t, release, source)
						}
						return
					}
					for name, content := range guide {
						writeFile(t, filepath.Join(installed.Dir, name), content)
					}
					c.runGuide(t, server, installed)
				})
			}
		}
	})
}

// runApplicationGuide runs the page's Python, JavaScript and shell blocks with the clients in the folder source.
func runApplicationGuide(t *testing.T, release *tree, source string) {
	page := readFile(t, release.Root, "docs/guides/applications.md")
	printed := "parcel-17"
	if release.protocol(t) >= 7 {
		printed += "\n750" // the reply to its request
	}
	submit := "```python file=submit.py\n" + strings.Join(doctest.Blocks(page, "python"), "") + "```\n" +
		shellBlock(`test "$(python3 submit.py)" = "`+printed+`"`)
	page = strings.NewReplacer(
		"## Start a task", submit,
		"127.0.0.1:8088", wiretest.ReserveAddress(t),
		`--install-links "$LEASEHOLD"`, fmt.Sprintf("--no-audit --install-links %q", source),
	).Replace(regexp.MustCompile("(?s)```(python|go)\n.*?```").ReplaceAllString(page, ""))
	environ := installedEnviron(t, release, source)
	devPorts.Lock()
	defer devPorts.Unlock()
	doctest.Run(t, page, environ)
}

func runPythonGuide(t *testing.T, server *clients.Server, installed clients.Installation) {
	log := filepath.Join(installed.Dir, "refund.log")
	writeFile(t, log, "")
	program := installed.Start(t, "venv/bin/python refund.py >refund.log", server.GuideEnviron()...)
	program.Until("the program waits for approval", func() bool { return strings.Contains(readFile(t, log), "waiting for approval") })
	refund := lab.OpID(server.ActiveRun("refund-4711"), "pay")
	server.Approve(refund)
	program.Wait()
	printed := readFile(t, log)
	if effects := server.Bank.Effects(refund); effects != 1 || !strings.Contains(printed, "r-"+string(refund)) {
		t.Errorf("%d effects and the output %q, want one effect and its result", effects, printed)
	}
}

func runNodeGuide(t *testing.T, server *clients.Server, installed clients.Installation) {
	installed.Start(t, "node withdraw.mjs >withdraw.log", server.GuideEnviron()...).Wait()
	printed := readFile(t, installed.Dir, "withdraw.log")
	if status := server.Run(server.ActiveRun("refund-4712")).Status; status != "cancelled" || printed != "cancelled\n" {
		t.Errorf("the run is %s and the output is %q, want both cancelled", status, printed)
	}
}
