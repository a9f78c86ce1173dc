//go:build !unix

package procgroup

import (
	"os/exec"
	"syscall"
)

func attributes() *syscall.SysProcAttr { return nil }

// Without process groups, the command's children are not signalled.
func terminate(cmd *exec.Cmd) { _ = cmd.Process.Kill() }
func kill(cmd *exec.Cmd)      { _ = cmd.Process.Kill() }

func awaitExit(cmd *exec.Cmd) (reaped bool, _ error) { return true, cmd.Wait() }
