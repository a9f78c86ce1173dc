package procgroup

import (
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"
)

// attributes puts the command in its own process group and has it killed when this process dies. A
// killed dispatcher enforces no timeout, so its command could otherwise outlive max_request and
// overlap a resend. The signal does not reach the command's children or a setuid program.
func attributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// awaitExit returns when cmd has exited and before it is reaped.
func awaitExit(cmd *exec.Cmd) (reaped bool, _ error) {
	for unix.Waitid(unix.P_PID, cmd.Process.Pid, nil, unix.WEXITED|unix.WNOWAIT, nil) == unix.EINTR {
	}
	return false, nil
}
