//go:build suite

package replay_test

import (
	"fmt"
	"time"

	"github.com/leasehold/leasehold/pkg/workflow"
)

func (e *execution) units(n float64) time.Duration { return time.Duration(n * float64(e.unit)) }

// timeout is a little longer in a perturbed trial. That decides the tie between a timer and a
// timeout that a task retry has started again.
func (e *execution) timeout(path string, n float64) time.Duration {
	if e.perturbation == 0 {
		return e.units(n)
	}
	return e.units(n) + e.noise(e.run.RawInput(), path)
}

// jitter stands for the time that real steps take. Only a perturbed trial has it.
func (e *execution) jitter() {
	e.jitters++
	id := fmt.Sprint("jitter-", e.jitters)
	e.delay(id, id)
}

// jitterInEachRun precedes what can cancel other work. A retried run replays the other delays, and
// would always win that race.
func (e *execution) jitterInEachRun(id string) {
	step := fmt.Sprint(id, "-", e.run.RunID())
	if e.patchAhead {
		step = id + "-jitter" // a new step before a recorded patch blocks the run
	}
	e.delay(step, id)
}

func (e *execution) delay(step, seed string) {
	if e.perturbation != 0 {
		_ = e.run.Sleep(e.root, workflow.StepID(step), e.noise(e.run.RawInput(), seed))
	}
}
