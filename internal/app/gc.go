package app

import (
	"os"
	"runtime/debug"
)

// gcPercent is the default of GOGC. A process has a small live heap and allocates for every
// step, so Go's default of 100 spends about a quarter of the CPU time on collection.
const gcPercent = 400

// setGCPercent applies gcPercent unless GOGC is set. GOMEMLIMIT still bounds the heap.
func setGCPercent() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
	}
}
