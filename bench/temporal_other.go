//go:build !linux

package main

import "syscall"

func exitWithParent() *syscall.SysProcAttr { return nil }
