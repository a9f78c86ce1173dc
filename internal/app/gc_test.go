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
	if got := debug.SetGCPercent(77); got != gcPercent {
		t.Errorf("without GOGC the heap may grow by %d %%, want %d", got, gcPercent)
	}
}
