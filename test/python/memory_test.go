//go:build suite && linux

package python_test

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/leasehold/leasehold/pkg/store"
)

func TestWaitingRunsStayAliveWhileTheAppHasRoom(t *testing.T) {
	t.Parallel()
	const maxAlive, maxMiB = 100, 200
	s := newOrdersSite(t)
	s.startAll()
	census := func() (alive int) {
		s.must(json.Unmarshal([]byte(s.result(s.Submit(store.NewTask{Workflow: "census"}))), &alive))
		return alive
	}
	s.workflows.limitDescriptors(4096)
	tasks := s.submitMany("approved", "waiting", 1000)
	s.awaitParked(len(tasks))
	if alive := census(); alive != len(tasks) {
		t.Errorf("%d of %d executions are alive", alive, len(tasks))
	}

	s.workflows.limitDescriptors(1200)
	tasks = append(tasks, s.submitMany("approved", "late", 20)...)
	s.awaitParked(len(tasks))
	// An eviction takes a moment to reach the app. The limit is far below the time after which idle executions go anyway.
	// The evictions make room again, so the late runs may stay too.
	var alive int
	s.Within(time.Minute, time.Second, fmt.Sprintf("at most %d of the first executions are alive", maxAlive), func() bool {
		alive = census()
		return alive <= maxAlive+20
	})
	if alive == 0 {
		t.Error("no parked execution is cached")
	}

	oldestAndNewest := slices.Concat(tasks[:10], tasks[len(tasks)-10:])
	s.approve(oldestAndNewest)
	s.expectSuccess(oldestAndNewest, "approved")

	peak := s.workflows.peakMiB()
	t.Logf("%d waiting runs: %d executions alive, peak RSS %d MiB", len(tasks), alive, peak)
	if peak >= maxMiB {
		t.Errorf("the peak RSS must be under %d MiB", maxMiB)
	}
}

func (a *appServer) limitDescriptors(n uint64) {
	a.site.must(unix.Prlimit(a.PID(), unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: n, Max: n}, nil))
}

func (a *appServer) peakMiB() int {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", a.PID()))
	a.site.must(err)
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	var kib int
	_, err = fmt.Sscan(rest, &kib)
	a.site.must(err)
	return kib >> 10
}
