package app

import (
	"math"
	"runtime"
	"runtime/debug"
	"testing"
	"time"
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
