package wiretest

import (
	"context"
	"fmt"
	"net"
	"runtime"
	"strconv"
	"syscall"
	"testing"
)

// Reserve returns a loopback address for a server that starts later, or that stops and starts again.
//
// It binds a socket that never listens, until ctx ends. While the server is down, Linux then refuses connections
// to the port, and does not hand it to another listener. The server must set SO_REUSEADDR, as most do.
func Reserve(ctx context.Context) (string, error) {
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		return "", fmt.Errorf("reserve a port: %w", err)
	}
	syscall.CloseOnExec(fd)
	release := func() { _ = syscall.Close(fd) }
	var bound syscall.Sockaddr
	if err = syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1); err == nil {
		err = syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}})
	}
	if err == nil {
		bound, err = syscall.Getsockname(fd)
	}
	if err != nil {
		release()
		return "", fmt.Errorf("reserve a port: %w", err)
	}
	if runtime.GOOS == "linux" {
		context.AfterFunc(ctx, release)
	} else {
		release() // other systems would not let the server bind the port too
	}
	return net.JoinHostPort("127.0.0.1", strconv.Itoa(bound.(*syscall.SockaddrInet4).Port)), nil
}

// ReserveAddress is [Reserve] until the test ends.
func ReserveAddress(t *testing.T) string {
	t.Helper()
	address, err := Reserve(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return address
}

// ReservePort returns only the port of [ReserveAddress].
func ReservePort(t *testing.T) string {
	t.Helper()
	_, port, _ := net.SplitHostPort(ReserveAddress(t))
	return port
}
