//go:build suite

package operator_test

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/test/property/operator/internal/script"
)

const tickInterval = 2 * time.Second

func (j *activeJob) createSchedule() bool {
	file := j.File(fmt.Sprintf(`{"tenant": %q, "workflow": %q, "input": %s}`, j.name, script.TimedName, toJSON(script.Input{Steps: j.Steps})))
	return j.do(event{verb: "submit"}, "schedule create", j.name, "--cron", "@every "+tickInterval.String(), "--catch-up", "all", "-f", file)
}

// endSchedule pauses the job's schedule, so that its tasks can end.
func (j *activeJob) endSchedule() bool {
	return j.Kind == scheduleJob && j.has("submit") && !j.has("end-schedule") && j.do(event{verb: "end-schedule"}, "schedule pause", j.name)
}

// tickRequest returns the request that the task of a tick makes.
func tickRequest(tick time.Time) script.Request {
	return script.Request{Step: tick.UTC().Format(time.RFC3339), Amount: script.Amount}
}

// noteDroppedTicks records the ticks that a recovery names.
func (t *trial) noteDroppedTicks(state control.RecoveryState) {
	for _, dropped := range state.LostTicks {
		for tick := dropped.First; !tick.After(dropped.Last); tick = tick.Add(tickInterval) {
			t.history.add(event{kind: acted, job: dropped.Schedule, verb: "see-dropped-tick", request: tickRequest(tick)})
		}
	}
}

// judgeTicks finds a tick that has neither had its effect nor been named, although an earlier and a later one have.
func (j *activeJob) judgeTicks() []violation {
	known := filter(j.events(), func(e event) bool { return e.isEffect() || e.is("see-dropped-tick") })
	slices.SortFunc(known, func(a, b event) int { return strings.Compare(a.request.Step, b.request.Step) })
	for i := 1; i < len(known); i++ {
		before, err := time.Parse(time.RFC3339, known[i-1].request.Step)
		j.check(err)
		if known[i].request.Step > tickRequest(before.Add(tickInterval)).Step {
			return []violation{{rule: tickIsNamed, event: known[i], earlier: known[i-1]}}
		}
	}
	return nil
}
