//go:build !linux

package lab

import "syscall"

func childAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// Stopped always reports true, because this system has no /proc to check.
func Stopped(int) bool { return true }
