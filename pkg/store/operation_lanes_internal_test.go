package store

import (
	"fmt"
	"testing"
	"time"
)

func TestClaimsBoundMoreLanesOnlyWhileThereIsAFloor(t *testing.T) {
	t.Parallel()
	marks := newLaneMarks()
	serve := func(want int) {
		t.Helper()
		for tenant := range 100 {
			marks.served("pay", fmt.Sprint("80000000/", tenant), time.Now())
		}
		var c laneColumns
		if marks.appendTo(&c, "pay"); len(c.names) != want {
			t.Errorf("a claim has bounds for %d lanes, want %d", len(c.names), want)
		}
	}
	serve(maxLanes)
	marks.setFloor("pay", time.Now())
	marks.tools["pay"].swept[0] = time.Time{} // the next claim reads whole lanes, and drops the floor
	serve(maxLanesWithFloor)
	serve(maxLanes)
}
