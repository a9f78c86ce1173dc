package wiretest_test

import (
	"errors"
	"net"
	"net/netip"
	"syscall"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/wiretest"
)

func TestReservedPortStaysTakenAfterItsServerHasStopped(t *testing.T) {
	t.Parallel()
	address := wiretest.ReserveAddress(t)
	server, err := new(net.ListenConfig).Listen(t.Context(), "tcp", address)
	if err != nil {
		t.Fatalf("the server cannot listen: %v", err)
	}
	if err := server.Close(); err != nil {
		t.Fatal(err)
	}

	// A socket without SO_REUSEADDR is refused any port that is still bound.
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(fd)
	at := netip.MustParseAddrPort(address)
	if err := syscall.Bind(fd, &syscall.SockaddrInet4{Addr: at.Addr().As4(), Port: int(at.Port())}); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("binding the reserved port gives %v, want %v", err, syscall.EADDRINUSE)
	}
}
