//go:build !linux

package lab

import "syscall"

func childAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// stopped always reports true, because this system has no /proc to check.
func stopped(int) bool { return true }
