package main

import (
	"syscall"
	"time"
)

// rest sleeps for d with nanosleep. In an idle process, time.Sleep rounds to whole milliseconds,
// which exceeds the latency within a data centre.
func rest(d time.Duration) {
	if d <= 0 {
		return
	}
	left := syscall.NsecToTimespec(d.Nanoseconds())
	for syscall.Nanosleep(&left, &left) == syscall.EINTR {
	}
}
