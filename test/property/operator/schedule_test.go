//go:build suite

package operator_test

import (
	"fmt"
	"time"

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
