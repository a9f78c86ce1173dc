//go:build unix && !linux

package procgroup

import (
	"os/exec"
	"syscall"
)

func attributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// awaitExit reaps cmd, so the group's ID could be reused before the last signal. That would need
// process IDs to wrap around within microseconds.
func awaitExit(cmd *exec.Cmd) (reaped bool, _ error) { return true, cmd.Wait() }
