package workflowtest

import (
	"cmp"
	"time"

	"github.com/leasehold/leasehold/pkg/internal/rejection"
	"github.com/leasehold/leasehold/pkg/tools"
)

// job is a request that the service has accepted, and has not finished.
type job struct {
	remoteID string
	// failedPolls counts the polls since the last one that was answered.
	polls, failedPolls int
}

// pollLater schedules poll, and returns true, if err says that op's request is still in progress. It does the same if
// err comes from a failed poll, until tools.RoundsBeforePerson polls have failed in a row. It never polls without
// Env.FuncTools, or for a real function tool that has no query.
func (e *Env) pollLater(t *tool, op *operation, err error, poll func()) bool {
	progress, accepted := rejection.As[rejection.InProgress](err)
	pollFailed := op.job != nil && err != nil && !rejection.Is(err) && op.job.failedPolls < tools.RoundsBeforePerson
	lacksQuery := t.input != nil && !t.linked.Capabilities.Query
	if !accepted && !pollFailed || lacksQuery || !e.FuncTools {
		return false
	}
	if op.job == nil {
		op.job, op.waitsSince = &job{}, e.now
	}
	op.job.remoteID = cmp.Or(progress.RemoteID, op.job.remoteID)
	op.job.polls++
	op.job.failedPolls++
	if accepted {
		op.job.failedPolls = 0
	}
	if op.job.polls > maxRefusals {
		e.t.Fatalf("step %q is still in progress after %d polls, which take no real time", op.Step, maxRefusals)
	}
	e.at(e.now.Add(max(progress.After, e.pollGap(op))), poll)
	return true
}

// pollGap is a reconciler's delay while op waits for a job or a lock.
func (e *Env) pollGap(op *operation) time.Duration {
	return max(time.Second, min(e.now.Sub(op.waitsSince)/10, 5*time.Minute))
}
