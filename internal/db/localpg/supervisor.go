package localpg

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
)

// superviseScript runs the server and stops it when standard input closes. The kernel closes the
// program's end of the pipe however the program ends, even by SIGKILL. PR_SET_PDEATHSIG would be
// shorter, but it follows the forking thread instead of the process, is cleared by a change of
// user, and exists only on Linux.
//
// The reader is a subshell, so that the script can wait for the server and exit with it. It uses
// descriptor 3, because a shell gives background commands /dev/null as standard input. SIGCONT
// wakes a server that a test has frozen. The reader exits with 0 if the pipe closed, and with 143
// if the server ended first. In the first case the program may be gone, so the script removes a
// temporary directory.
const superviseScript = `
signal=$1 litter=$2
shift 2
exec 3<&0
"$@" </dev/null 3<&- &
server=$!
( read -r _ <&3; kill -s "$signal" "$server"; kill -s CONT "$server"; exit 0 ) 2>/dev/null &
reader=$!
exec 3<&- </dev/null
wait "$server"
status=$?
kill "$reader" 2>/dev/null
if wait "$reader" && [ -n "$litter" ]; then rm -rf -- "$litter"; fi
exit "$status"
`

// server is one run of the postmaster under its supervisor.
type server struct {
	lifeline *os.File      // closing it stops the server
	ended    chan struct{} // closed after the supervisor and the server have exited
	err      error         // the exit error; read it only after ended is closed
}

// launch starts the server. Its output goes to the log file, because an unread pipe would block it.
func launch(ctx context.Context, acct account, bin Binaries, l layout, port int, env []string) (*server, error) {
	log, err := os.OpenFile(l.log, os.O_APPEND|os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("open server log: %w", err)
	}
	defer log.Close()
	stdin, lifeline, err := os.Pipe()
	if err != nil {
		return nil, fmt.Errorf("open lifeline: %w", err)
	}
	defer stdin.Close()

	// Shut down cleanly if the data is kept, and immediately if it is temporary.
	signal, tempDir := "INT", ""
	if l.temporary {
		signal, tempDir = "QUIT", l.root
	}
	// The server must outlive ctx: only Stop, Crash or the program's exit may stop it. Pass env
	// through /usr/bin/env, because a library that is preloaded into the server may break the
	// shell.
	args := append([]string{"-c", superviseScript, "sh", signal, tempDir, "/usr/bin/env"}, env...)
	cmd := acct.command(context.WithoutCancel(ctx), "/bin/sh", append(args,
		filepath.Join(bin.Dir, "postgres"), "-D", l.data,
		"-c", "port="+strconv.Itoa(port), "-c", "listen_addresses=127.0.0.1", "-c", "unix_socket_directories=")...)
	// Start a new session. Otherwise a Ctrl-C would reach the whole process group and stop the
	// server while the program still uses it.
	cmd.SysProcAttr.Setsid = true
	cmd.Stdin, cmd.Stdout, cmd.Stderr = stdin, log, log
	if err := cmd.Start(); err != nil {
		_ = lifeline.Close() // it has no reader
		return nil, fmt.Errorf("start server: %w", err)
	}
	s := &server{lifeline: lifeline, ended: make(chan struct{})}
	go s.wait(cmd)
	return s, nil
}

func (s *server) wait(cmd *exec.Cmd) {
	s.err = cmd.Wait()
	_ = s.lifeline.Close() // may already be closed
	close(s.ended)
}

// readPid returns the postmaster's process id from the data directory's pid file, or 0 if there is
// none.
func readPid(data string) int {
	content, err := os.ReadFile(filepath.Join(data, "postmaster.pid"))
	if err != nil {
		return 0
	}
	first, _, _ := strings.Cut(string(content), "\n")
	pid, err := strconv.Atoi(strings.TrimSpace(first))
	if err != nil || pid <= 1 {
		return 0
	}
	return pid
}
