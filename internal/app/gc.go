package app

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// A process usually has a small live heap and allocates for every step, so Go's default GOGC of 100
// spends about a quarter of the CPU time on collection. A fixed high value would instead multiply
// the memory taken by large responses. GOGC therefore varies to allow about gcHeadroom of garbage.
const (
	gcHeadroom   = 128 << 20
	minGCPercent = 50
	maxGCPercent = 400
)

func gcPercent(liveBytes uint64) int {
	return int(min(max(100*gcHeadroom/max(liveBytes, 1), minGCPercent), maxGCPercent))
}

// setGCPercent applies gcPercent now and after each collection, unless GOGC is set. GOMEMLIMIT
// still bounds the heap.
func setGCPercent() {
	if os.Getenv("GOGC") != "" {
		return
	}
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/gogc:percent"}}
	metrics.Read(samples)
	if percent := gcPercent(samples[0].Value.Uint64()); uint64(percent) != samples[1].Value.Uint64() {
		debug.SetGCPercent(percent) // stops the world
	}
	// The next collection frees this object. It holds a pointer, so it is allocated on its own.
	runtime.AddCleanup(new(*byte), func(struct{}) { setGCPercent() }, struct{}{})
}
