package main

import "syscall"

// exitWithParent has the kernel kill a program if the benchmark is killed.
func exitWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
