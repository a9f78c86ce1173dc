//go:build suite

package python_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/internal/testutil/wiretest"
	"github.com/leasehold/leasehold/test/clients"
)

func TestOptionalSettingsAreTheSameUnderDevAndServe(t *testing.T) {
	t.Parallel()
	environ := append(devEnviron(t), "GO="+programs.Folder(t, "goworker"), "DSN="+pgtest.NewOwned(t).OwnerDSN(), "CONSOLE="+wiretest.ReserveAddress(t))
	clients.Installation{Dir: devFolder(t)}.Start(t, devSetup+`
trap 'echo "last command: $BASH_COMMAND"; cat log; kill $!; wait' EXIT
export LIMIT=100 LEASEHOLD_CONFIG=$PWD/own.yaml
echo "{console: {listen: '$CONSOLE'}, worker: {queues: [own]}}" >own.yaml
check() {
	: >log
	env --default-signal=HUP "$GO/goworker" "${@:2}" 2>log &
	until grep -q 'Ctrl-C\|serving;' log; do kill -0 $!; sleep 0.2; done
	for workflow in $1; do
		echo "{task_id: $workflow, workflow: $workflow, queue: own, input: false}" | $cli task create -f - --wait --timeout 1m | grep '"100 100"'
	done
	kill -HUP $!
	wait $!
}
cli='leasehold --config .leasehold/leasehold.yaml'
check go_settings dev --ephemeral
check settings dev --ephemeral --app served:app

export LEASEHOLD_DATABASE_DSN=$DSN LEASEHOLD_SECRET=$(openssl rand -hex 32)
cli='leasehold serve exec'
check 'go_settings settings' serve --app served:app --admin-listen 127.0.0.1:0
trap - EXIT
`, environ...).Wait()
}

func TestServeKeepsResultsWhateverItsHostDoes(t *testing.T) {
	t.Parallel()
	s := newServed(t)
	for _, c := range []struct {
		name, redirection string
		signal            syscall.Signal
	}{
		{"shutdown-with-a-full-disk", ">/dev/full", syscall.SIGTERM},
		{"hangup-without-a-reader", "> >(:)", syscall.SIGHUP},
	} {
		r := s.start("/bin/bash", "-c", `exec env --default-signal=HUP "$0" "$@" `+c.redirection+" 2>&1", s.Program("leasehold")).ready()
		r.MayEnd()
		release := s.service.hold(func(a arrival) bool { return a.name == "mail" })
		tasks := r.submit("order", c.name, 15, false)
		s.await("the mails run", func() bool { return len(s.service.caught()) == len(tasks) })
		_, tools, _ := strings.Cut(procFile(r.child("tools"), "cmdline"), "--listen\n")
		for _, pid := range append(childrenOf(r.PID()), r.PID()) {
			s.must(syscall.Kill(pid, c.signal))
		}
		signalled := s.Text(`SELECT now()::text`)
		s.await("the idle processes have exited, and the others have had time to", func() bool {
			return r.child("workflows") == 0 && s.Text(`SELECT (now() > $1::text::timestamptz + '2s')::text`, signalled) == "true"
		})
		if status, _ := r.request(http.MethodGet, strings.Fields(tools)[0], ""); status == 0 {
			t.Errorf("%s: the tools have stopped before the dispatcher", c.name)
		}
		for path, want := range map[string]int{"/livez": http.StatusOK, "/readyz": http.StatusServiceUnavailable} {
			if status, body := r.request(http.MethodGet, r.console+path, ""); status != want || body != "" {
				t.Errorf("%s: the console's %s returns %d %s", c.name, path, status, body)
			}
		}
		release()
		r.expectCleanExit()
		if n := s.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE status <> 'succeeded'`); n > 0 {
			t.Fatalf("%s: %d calls have no result", c.name, n)
		}
	}
}

func TestServeIgnoresSIGHUPUnderNohupAndRestartsASignalledChild(t *testing.T) {
	t.Parallel()
	s := newServed(t)
	r := s.start("nohup", s.Program("leasehold")).ready()
	for _, pid := range append(childrenOf(r.PID()), r.PID()) {
		s.must(syscall.Kill(pid, syscall.SIGHUP))
	}
	for _, child := range []string{"tools", "console"} {
		s.must(syscall.Kill(r.child(child), syscall.SIGTERM))
		r.AwaitLog("starts again.*" + child)
	}
	s.expectEffects(r.ready().submit("order", "later", 1, false), "charge", "mail")
	if n := r.Count("starts again"); n != 2 {
		t.Errorf("%d processes have exited, want the two with SIGTERM", n)
	}
}

func TestShortCommandEndsWithItsReader(t *testing.T) {
	t.Parallel()
	clients.Installation{Dir: t.TempDir()}.Start(t, devSetup+`
exec 3> >(:)
wait $!
env --default-signal=PIPE leasehold version >&3 || code=$?
((code == 128 + 13))
`, devEnviron(t)...).Wait()
}

// asProcessOne returns a command that runs a program as in a container.
func asProcessOne(program string) []string {
	// Root needs no user namespace, which some hosts forbid.
	command := []string{"unshare", "--pid", "--mount-proc", "--kill-child"}
	if os.Geteuid() != 0 {
		command = append(command, "--map-current-user")
	}
	return append(command, program)
}

func TestDispatcherAsProcessOneReapsOnlyOrphans(t *testing.T) {
	t.Parallel()
	s := newServed(t)
	s.command("setup").Must(t)
	logins := append(s.createLogins(), "LEASEHOLD_HTTP_LISTEN=127.0.0.1:0")
	for _, role := range []string{"worker", "dispatcher"} {
		command := append(asProcessOne(s.Program("goworker")), "process", role)
		t.Cleanup(s.StartCommand(role, logins, command[0], command[1:]...).Kill)
	}
	task := s.File("{task_id: a, workflow: plan, input: {steps: [{id: s, tool: outlive_orphan, request: {}}]}}")
	s.Leasehold(logins, "task", "create", "-f", task, "--wait", "--timeout", "1m").Must(t)
}

func TestServeExecWorksAndMasksWithoutTheApp(t *testing.T) {
	t.Parallel()
	s := newServed(t)
	s.config += "  - {name: reserve, data: {request: {/card: omit-from-logs}}}\n"
	r := s.start().ready()
	r.submit("undone", "private", 1, false)
	s.await("the undo has run", func() bool {
		return s.unfinished() == 0 && s.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE status = 'succeeded'`) == 2
	})
	r.stop()

	folder := t.TempDir()
	s.must(os.WriteFile(filepath.Join(folder, "served.py"), []byte("import missing"), 0o600))
	exec := func(args string) []string { return strings.Fields("serve exec -o json " + args) }
	commands := s.Text(`SELECT string_agg('run show ' || run_id || ',operation show ' || operation_id, ',') FROM leasehold.tool_operations`)
	for command := range strings.SplitSeq(commands+",tool pause mail --reason broken,doctor", ",") {
		got := programs.Run(t, folder, s.variables(), "leasehold", exec(command)...)
		if out := got.Must(t); strings.Contains(out, "secret-card") || !strings.Contains(got.Errors, "without the app") {
			t.Errorf("%s: %+v", command, got)
		}
	}
	for _, command := range []string{"run check", "failover audit", "task create -f -"} {
		s.expectRefusal(programs.Run(t, folder, s.variables(), "leasehold", exec(command)...), 2, "No module named 'missing'")
	}
}
