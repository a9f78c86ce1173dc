package supervisor

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/leasehold/leasehold/internal/loops"
)

var (
	// zombieOfInit matches the /proc/PID/stat of an exited child of process 1.
	zombieOfInit = regexp.MustCompile(`^(\d+) \(.*\) Z 1 `)
	// pidfdTarget matches the /proc/self/fdinfo/FD of a process handle.
	pidfdTarget = regexp.MustCompile(`(?m)^Pid:\s+(\d+)$`)
)

// reapOrphans waits for orphaned zombie processes until ctx ends. A container's process 1 inherits every orphan, such
// as a tool's background job, and must wait for it or leave a zombie.
//
// It skips the commands that this program has started, because waiting for one would take its exit status from the code
// that needs it. It recognizes them by the pidfd that package os holds for each. The usual alternative is a second copy
// of the program as process 1, but that would run the start of the user's main twice.
func reapOrphans(ctx context.Context) {
	interval := time.Second
	if !usesPidfd() {
		interval = 10 * time.Minute // without pidfds, only a zombie's age shows that no code here will wait for it
	}
	var earlier []int
	for loops.Sleep(ctx, interval) {
		zombies := findPIDs("/proc/[0-9]*/stat", zombieOfInit)
		if len(earlier) > 0 {
			started := findPIDs("/proc/self/fdinfo/*", pidfdTarget)
			for _, pid := range zombies {
				if slices.Contains(earlier, pid) && !slices.Contains(started, pid) {
					_, _ = syscall.Wait4(pid, nil, syscall.WNOHANG, nil)
				}
			}
		}
		earlier = zombies
	}
}

// usesPidfd is false on old kernels and in some sandboxes.
func usesPidfd() bool {
	self, err := os.FindProcess(os.Getpid())
	if err != nil {
		return false
	}
	defer func() { _ = self.Release() }()
	return self.WithHandle(func(uintptr) {}) == nil
}

// findPIDs returns the number that pattern captures in each of the files.
func findPIDs(glob string, pattern *regexp.Regexp) (pids []int) {
	files, _ := filepath.Glob(glob)
	for _, file := range files {
		text, _ := os.ReadFile(file) // it may be gone by now
		if match := pattern.FindSubmatch(text); match != nil {
			pid, _ := strconv.Atoi(string(match[1]))
			pids = append(pids, pid)
		}
	}
	return pids
}
