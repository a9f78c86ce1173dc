// Package exectest writes programs that a test then runs, and tells how the test itself was built.
package exectest

import (
	"os"
	"syscall"
	"testing"
)

// WriteProgram writes an executable file. No process is forked meanwhile: a child would inherit
// the open descriptor, and running the file would fail with "text file busy" until its exec.
func WriteProgram(t testing.TB, path, content string) {
	t.Helper()
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	if err := os.WriteFile(path, []byte(content), 0o755); err != nil { //nolint:gosec // it must be executable
		t.Fatal(err)
	}
}
