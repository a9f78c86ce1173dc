package main

import (
	"reflect"
	"testing"
	"time"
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
