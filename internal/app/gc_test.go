package app

import (
	"runtime/debug"
	"testing"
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
	if got := debug.SetGCPercent(77); got != maxGCPercent {
		t.Errorf("without GOGC the heap may grow by %d %%, want %d", got, maxGCPercent)
	}
}

func TestGCPercentFallsAsTheHeapGrows(t *testing.T) {
	t.Parallel()
	for live, want := range map[uint64]int{0: 400, 32 << 20: 400, 128 << 20: 100, 4 << 30: 50} {
		if got := gcPercent(live); got != want {
			t.Errorf("gcPercent(%d) = %d, want %d", live, got, want)
		}
	}
}
