package main

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestWorkThatIsDoneAgainCountsAsLostTime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		work := newWorkLog()
		for _, r := range [][2]int{{7, 1}, {7, 2}, {7, 3}, {8, 2}, {8, 3}, {8, 4}, {8, 5}} {
			work.note(r[0], r[1])
			synctest.Sleep(time.Second)
		}
		if gap := <-work.gap; gap != 3*time.Second {
			t.Errorf("the gap is %s", gap)
		}
	})
}
