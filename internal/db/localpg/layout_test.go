package localpg

import (
	"syscall"
	"testing"
)

// A child process has a copy of every descriptor between fork and exec.
func TestCloseUnlocksDespiteACopiedDescriptor(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	l, err := openLayout(t.Context(), account{}, dir)
	if err != nil {
		t.Fatal(err)
	}
	copied, err := syscall.Dup(int(l.guard.Fd()))
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(copied)
	if err := l.close(); err != nil {
		t.Fatal(err)
	}
	if l, err = openLayout(t.Context(), account{}, dir); err != nil {
		t.Fatal(err)
	}
	if err := l.close(); err != nil {
		t.Error(err)
	}
}
