package worker

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestCallsLingerOnlyUnderLoadAndUntilTheyAreFull(t *testing.T) {
	t.Parallel()
	const ms, slow = time.Millisecond, 40 * time.Millisecond
	for _, c := range []struct {
		name             string
		runs             int
		took, idle, want time.Duration
		full             bool
	}{
		{name: "one run", runs: 1, took: 8 * ms, want: gather},
		{name: "one run on an idle server", runs: 1},
		{name: "many runs on a fast server", runs: 100, took: ms, want: lingerCalls * ms / 8},
		{name: "some runs", runs: lingerFrom + 2, took: slow, want: 2 * lingerStep},
		{name: "many runs", runs: 100, took: slow, want: maxLinger},
		{name: "many runs and a full call", runs: 100, took: slow, full: true, want: gather},
		{name: "many runs, then a quiet time", runs: 100, took: slow, idle: time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			var p pace
			p.called(time.Now().Add(-c.took), c.runs)
			sleep(t.Context(), c.idle)
			began := time.Now()
			p.wait(t.Context(), nil, func() bool { return c.full })
			if got := time.Since(began); got != c.want {
				t.Errorf("%s: waited %s, want %s", c.name, got, c.want)
			}
		})
	}
}
