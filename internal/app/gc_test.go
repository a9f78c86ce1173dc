package app

import (
	"math"
	"runtime"
	"runtime/debug"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/config"
)

func TestGOGCOverridesTheDefault(t *testing.T) {
	before := debug.SetGCPercent(77)
	t.Cleanup(func() { debug.SetGCPercent(before) })
	t.Setenv("GOGC", "77")
	setGCPercent()
	if got := debug.SetGCPercent(77); got != 77 {
		t.Errorf("GOGC=77 became %d", got)
	}
	t.Setenv("GOGC", "")
	setGCPercent()
	if got := debug.SetGCPercent(77); got != gcPercent {
		t.Errorf("without GOGC the heap may grow by %d %%, want %d", got, gcPercent)
	}
}

func TestMemoryLimitFollowsTheLiveHeap(t *testing.T) {
	adjustMemoryLimit(math.MaxInt64)
	live := make([]byte, 200<<20)
	for deadline := time.Now().Add(time.Minute); debug.SetMemoryLimit(-1) < 400<<20; runtime.GC() {
		if time.Now().After(deadline) {
			t.Fatal("the limit did not rise")
		}
	}
	if limit := debug.SetMemoryLimit(-1); limit > 600<<20 {
		t.Errorf("limit = %d MiB with 200 MiB live", limit>>20)
	}
	runtime.KeepAlive(live)
}

func TestWorkerLimitsLargeRunsOnlyUnderAMemoryLimit(t *testing.T) {
	before := memoryLimit
	t.Cleanup(func() { memoryLimit = before })
	for limit, want := range map[int64]int{512 << 20: 64 << 20, math.MaxInt64: 0} {
		memoryLimit = limit
		if got := workerConfig(config.Worker{}, nil).ActiveBytes; got != want {
			t.Errorf("GOMEMLIMIT=%d: ActiveBytes = %d, want %d", limit, got, want)
		}
	}
}
