//go:build ci

package main

import (
	"reflect"
	"testing"
	"time"

	"github.com/leasehold/leasehold/test/chaos/remote"
)

func TestSeedDeterminesSchedule(t *testing.T) {
	t.Parallel()
	a, b, c := schedule(7, time.Minute), schedule(7, time.Minute), schedule(8, time.Minute)
	if !reflect.DeepEqual(a, b) {
		t.Error("the same seed gave two schedules")
	}
	if reflect.DeepEqual(a, c) {
		t.Error("two seeds gave the same schedule")
	}
}

func TestEveryMinuteArmsTheRarestRemoteFault(t *testing.T) {
	t.Parallel()
	endpoints := remote.Endpoints()
	for seed := range uint64(200) {
		busy := 0
		for _, e := range schedule(seed, time.Minute) {
			faults := remote.Faults(endpoints[int(e.target)%len(endpoints)])
			if e.kind == armRemote && faults[int(e.intensity*float64(len(faults)))] == remote.Busy {
				busy++
			}
		}
		if busy < 3 {
			t.Fatalf("seed %d arms it %d times", seed, busy)
		}
	}
}
