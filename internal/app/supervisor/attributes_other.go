//go:build !linux

package supervisor

import "syscall"

// ChildAttributes gives a child its own process group, so that Ctrl-C reaches only this process.
func ChildAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
