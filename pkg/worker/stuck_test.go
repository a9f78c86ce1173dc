package worker

import "testing"

func TestWorkerIsUnhealthyWithMoreStuckExecutionsThanSlots(t *testing.T) {
	t.Parallel()
	reported := 0
	w := &Worker{cfg: Config{Slots: 2}, sessions: map[*session]struct{}{}, metrics: Metrics{Stuck: func(n int) { reported = n }}}
	for i, wantFree := range []int{2, 2, 1, 0} {
		w.sessions[&session{}] = struct{}{}
		w.addStuck(1)
		if free, healthy := w.capacity(); free != wantFree || healthy != (i < 2) || reported != i+1 {
			t.Errorf("%d stuck: free = %d, healthy = %v, metric = %d", i+1, free, healthy, reported)
		}
	}
}
