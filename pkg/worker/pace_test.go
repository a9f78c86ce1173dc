package worker

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestCallsLingerOnlyUnderLoadAndUntilTheyAreFull(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name       string
		runs       int
		idle, want time.Duration
		full       bool
	}{
		{name: "one run", runs: 1},
		{name: "some runs", runs: lingerFrom + 2, want: 2 * lingerStep},
		{name: "many runs", runs: 100, want: maxLinger},
		{name: "many runs and a full call", runs: 100, full: true},
		{name: "many runs, then a quiet time", runs: 100, idle: time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			var p pace
			p.called(time.Now(), c.runs)
			sleep(t.Context(), c.idle)
			began := time.Now()
			p.wait(t.Context(), nil, func() bool { return c.full })
			if got := time.Since(began); got != c.want {
				t.Errorf("%s: waited %s, want %s", c.name, got, c.want)
			}
		})
	}
}
