//go:build ci

package main

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/store"
)

func TestCheckTicksFindsLostAndRepeatedTicks(t *testing.T) {
	t.Parallel()
	tasks := map[string]bool{"schedule/s/1970-01-01T00:00:01Z": true, "schedule/s/1970-01-01T00:00:02Z": true}
	for name, tc := range map[string]struct {
		fired, skipped int64
		violations     int
	}{"complete": {2, 0, 0}, "lost": {3, 0, 1}, "uncounted": {1, 0, 1}, "repeated": {2, 1, 1}} {
		v := store.ScheduleView{Name: "s", CreatedAt: time.Unix(0, 5), Fired: tc.fired, Skipped: tc.skipped}
		if got := checkTicks(v, tasks); len(got) != tc.violations {
			t.Errorf("%s: %v", name, got)
		}
	}
}
