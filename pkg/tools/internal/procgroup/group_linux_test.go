package procgroup_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/tools/internal/procgroup"
)

func TestWaitKillsRestOfGroup(t *testing.T) {
	t.Parallel()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	cmd := exec.CommandContext(t.Context(), "sh", "-c", "sleep 600 & exit 0")
	group, err := procgroup.Start(cmd)
	if err != nil {
		t.Fatal(err)
	}
	if err := group.Wait(); err != nil {
		t.Error(err)
	}
	// Signals are delivered asynchronously.
	for end := time.Now().Add(10 * time.Second); ; runtime.Gosched() {
		left := members(t, group.ID())
		if len(left) == 0 {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("processes %v of group %d are left", left, group.ID())
		}
	}
}

// The kernel reuses the ID of a group that has exited. Its new owner must not be signalled.
func TestReapedGroupIsNotSignalled(t *testing.T) {
	t.Parallel()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	group, err := procgroup.Start(exec.CommandContext(t.Context(), "true"))
	if err != nil {
		t.Fatal(err)
	}
	if err := group.Wait(); err != nil {
		t.Fatal(err)
	}
	stranger := exec.CommandContext(t.Context(), "sleep", "600")
	other, err := procgroup.Start(stranger)
	if err != nil {
		t.Fatal(err)
	}
	procgroup.Pretend(group, other.ID())
	group.Terminate()
	group.Kill()
	// If the process had been killed, it would not exit by this SIGINT.
	if err := syscall.Kill(other.ID(), syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	_ = other.Wait()
	if status := stranger.ProcessState.Sys().(syscall.WaitStatus); status.Signal() != syscall.SIGINT {
		t.Errorf("the stranger was ended by %s", status.Signal())
	}
}

// members lists the live processes of a group.
func members(t *testing.T, group int) (pids []string) {
	t.Helper()
	stats, err := filepath.Glob("/proc/[0-9]*/stat")
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range stats {
		raw, err := os.ReadFile(path)
		if err != nil {
			continue // it has just ended
		}
		// The name can contain any character. It is followed by state, parent and group.
		fields := strings.Fields(string(raw[strings.LastIndexByte(string(raw), ')')+1:]))
		if fields[0] != "Z" && fields[2] == strconv.Itoa(group) {
			pids = append(pids, filepath.Base(filepath.Dir(path)))
		}
	}
	return pids
}
