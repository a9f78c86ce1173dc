package command_test

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/command"
	"github.com/leasehold/leasehold/pkg/runner"
)

const asChild = "LEASEHOLD_TEST_SIGNAL_CHILD"

func TestSignalBeforeARoleStartsEndsTheProcess(t *testing.T) {
	t.Parallel()
	if os.Getenv(asChild) != "" {
		signalDuringProcessCommand(t)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	child := exec.CommandContext(ctx, os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), asChild+"=1")
	out, err := child.CombinedOutput()
	if err == nil || err.Error() != "signal: terminated" {
		t.Errorf("the process ended with %v: %s", err, out)
	}
}

// signalDuringProcessCommand stops `process` before a role starts, by printing its help to a full pipe.
func signalDuringProcessCommand(t *testing.T) {
	t.Helper()
	unread, full, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer unread.Close()
	go func() { _, _ = full.Write(make([]byte, 16<<20)) }()
	// The first byte shows that the large write holds the file's write lock.
	if _, err := unread.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	os.Args, os.Stdout = []string{"leasehold", "process", "--help"}, full
	go func() {
		for stacks := make([]byte, 1<<20); !bytes.Contains(stacks[:runtime.Stack(stacks, true)], []byte("cobra.(*Command).Help")); {
			runtime.Gosched()
		}
		_ = syscall.Kill(os.Getpid(), syscall.SIGTERM)
	}()
	t.Fatalf("Main returned %d", command.Main(runner.Program{}))
}
