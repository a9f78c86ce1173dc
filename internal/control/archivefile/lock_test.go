package archivefile

import (
	"syscall"
	"testing"
)

// A child process has a copy of every descriptor between fork and exec.
func TestCloseUnlocksDespiteACopiedDescriptor(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	f, err := Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	copied, err := syscall.Dup(int(f.list.Fd()))
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(copied)
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	if f, err = Open(dir); err != nil {
		t.Fatal(err)
	}
	f.Close()
}
