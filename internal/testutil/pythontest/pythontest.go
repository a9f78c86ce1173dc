// Package pythontest prepares the environments and addresses of Python apps in tests.
package pythontest

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// ClientRequirements lists the dependencies of the Python package, but not the package.
const ClientRequirements = "clients/python/requirements-dev.txt"

// installing keeps parallel tests from each installing the environment.
var installing sync.Mutex

// Venv runs .ci/venv.sh in the tree root, and returns the folder of the environment.
func Venv(t *testing.T, root string, args ...string) string {
	t.Helper()
	installing.Lock()
	defer installing.Unlock()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, ".ci/venv.sh", args...)
	cmd.Dir = root
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("install the Python environment: %v", err)
	}
	return strings.TrimSpace(string(out))
}

// Environ returns the variables that select an environment, the package of the tree root, and the modules in a folder.
func Environ(venv, root, modules string) []string {
	return []string{
		"PATH=" + filepath.Join(venv, "bin") + ":" + os.Getenv("PATH"),
		"PYTHONPATH=" + filepath.Join(root, "clients/python/src") + ":" + modules,
		// The tests start Python dozens of times, and the environment has no bytecode.
		"PYTHONDONTWRITEBYTECODE=", "PYTHONPYCACHEPREFIX=" + filepath.Join(filepath.Dir(venv), "pycache"),
	}
}

// ReserveAddress binds a socket that never listens. While the app is down, Linux then refuses connections
// to its port, and does not hand that to another test.
func ReserveAddress(t *testing.T) string {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("reserve an address: %v", err)
		}
	}
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	must(err)
	syscall.CloseOnExec(fd)
	t.Cleanup(func() { _ = syscall.Close(fd) })
	must(syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1))
	must(syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}))
	bound, err := syscall.Getsockname(fd)
	must(err)
	return fmt.Sprintf("127.0.0.1:%d", bound.(*syscall.SockaddrInet4).Port)
}

// Listens reports whether an address accepts a connection.
func Listens(ctx context.Context, address string) bool {
	conn, err := (&net.Dialer{Timeout: time.Minute}).DialContext(ctx, "tcp", address)
	if err == nil {
		_ = conn.Close()
	}
	return err == nil
}
