// Package pythontest prepares the environments of Python apps in tests.
package pythontest

import (
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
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

// Listens reports whether an address accepts a connection.
func Listens(ctx context.Context, address string) bool {
	conn, err := (&net.Dialer{Timeout: time.Minute}).DialContext(ctx, "tcp", address)
	if err == nil {
		_ = conn.Close()
	}
	return err == nil
}
