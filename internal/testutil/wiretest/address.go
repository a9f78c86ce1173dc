package wiretest

import (
	"net"
	"runtime"
	"strconv"
	"syscall"
	"testing"
)

// ReserveAddress returns a loopback address with the port of [ReservePort].
func ReserveAddress(t *testing.T) string {
	t.Helper()
	return net.JoinHostPort("127.0.0.1", ReservePort(t))
}

// ReservePort returns a loopback port for a server that starts later, or that stops and starts again.
//
// It binds a socket that never listens, until the test ends. While the server is down, Linux then refuses
// connections to the port, and does not hand it to another test. The server must set SO_REUSEADDR, as most do.
func ReservePort(t *testing.T) string {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("reserve a port: %v", err)
		}
	}
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	must(err)
	syscall.CloseOnExec(fd)
	if runtime.GOOS == "linux" {
		t.Cleanup(func() { _ = syscall.Close(fd) })
	} else {
		defer syscall.Close(fd) // other systems would not let the server bind the port too
	}
	must(syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1))
	must(syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}))
	bound, err := syscall.Getsockname(fd)
	must(err)
	return strconv.Itoa(bound.(*syscall.SockaddrInet4).Port)
}
