package supervisor

import "syscall"

// ChildAttributes gives a child its own process group, so that Ctrl-C reaches only this process.
// The child gets SIGTERM if this process dies without stopping it.
func ChildAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
}
