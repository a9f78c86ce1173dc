package app

import (
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// gcPercent is the default of GOGC. A process has a small live heap and allocates for every
// step, so Go's default of 100 spends about a quarter of the CPU time on collection.
const gcPercent = 400

// memoryLimit is GOMEMLIMIT or its default, read before adjustMemoryLimit lowers the runtime's limit.
var memoryLimit = debug.SetMemoryLimit(-1)

// setMemoryLimit applies the default of GOMEMLIMIT. Call it before setGCPercent.
func setMemoryLimit() {
	memoryLimit = limitOrDefault(debug.SetMemoryLimit(-1), memlimit.FromCgroup)
	debug.SetMemoryLimit(memoryLimit)
}

// limitOrDefault returns current, the runtime's memory limit, if one was set, even to "off". Otherwise it returns nine
// tenths of the cgroup's limit, if any. The last tenth is left for memory that the Go runtime does not manage.
func limitOrDefault(current int64, cgroup memlimit.Provider) int64 {
	if current != math.MaxInt64 || os.Getenv("GOMEMLIMIT") != "" {
		return current
	}
	limit, err := cgroup()
	if err != nil || limit == 0 || limit > math.MaxInt64 {
		return current
	}
	return int64(limit - limit/10)
}

// activeBytes returns worker.Config.ActiveBytes. It leaves half of the memory for garbage, the cache and small runs.
func activeBytes() int {
	if memoryLimit == math.MaxInt64 {
		return 0
	}
	return int(memoryLimit / 8)
}

// setGCPercent applies gcPercent and softLimit unless GOGC is set. GOMEMLIMIT still bounds the heap.
func setGCPercent() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
		adjustMemoryLimit(debug.SetMemoryLimit(-1))
	}
}

// softLimit returns the memory limit for a process with this many live bytes. Twice the live bytes is the heap size at which Go
// collects by default. With gcPercent alone, a process that holds large responses could grow its heap to five times their size.
func softLimit(live int64) int64 { return max(256<<20, 2*live) }

// adjustMemoryLimit sets the runtime's memory limit to softLimit, at most ceiling, now and after each collection. An
// adjustment can come one GC cycle late. An outdated memory limit only causes an early collection, whereas an outdated
// GOGC would let a growing heap get too large.
func adjustMemoryLimit(ceiling int64) {
	s := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"}, {Name: "/gc/gomemlimit:bytes"}}
	metrics.Read(s)
	live, current := int64(s[0].Value.Uint64()+s[1].Value.Uint64()), int64(s[2].Value.Uint64())
	if limit := min(softLimit(live), ceiling); limit != current {
		debug.SetMemoryLimit(limit)
	}
	// The next collection frees this object, and its cleanup calls adjustMemoryLimit again. The object is a pointer
	// because the runtime packs tiny pointer-free objects together, and might then never run the cleanup.
	runtime.AddCleanup(new(*byte), adjustMemoryLimit, ceiling)
}
