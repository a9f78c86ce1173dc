package sendonce

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// boundUnacked makes the kernel drop a connection whose data stays unacknowledged for d. Otherwise,
// during a network outage, a frozen process's request could still be delivered 15 minutes later.
func boundUnacked(d time.Duration) func(network, addr string, raw syscall.RawConn) error {
	return func(_, _ string, raw syscall.RawConn) error {
		var set error
		err := raw.Control(func(fd uintptr) {
			set = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(d.Milliseconds()))
		})
		if err != nil {
			return err
		}
		return set
	}
}
