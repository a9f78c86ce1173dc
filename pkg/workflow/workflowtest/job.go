package workflowtest

import (
	"cmp"
	"time"

	"github.com/leasehold/leasehold/pkg/internal/rejection"
)

// job is a request that the service has accepted, and has not finished.
type job struct {
	remoteID string
	began    time.Time
	polls    int
}

// pollLater schedules poll if err says that op's request to t is in progress, or if a poll was not executed. The delay is a reconciler's.
func (e *Env) pollLater(t *tool, op *operation, err error, poll func()) bool {
	progress, accepted := rejection.As[rejection.InProgress](err)
	refusal, refused := rejection.As[rejection.NotExecuted](err)
	lacksQuery := t.input != nil && !t.linked.Capabilities.Query
	if open := accepted || refused && op.job != nil; !open || lacksQuery || !e.FuncTools {
		return false
	}
	op.job = cmp.Or(op.job, &job{began: e.now})
	op.job.remoteID = cmp.Or(progress.RemoteID, op.job.remoteID)
	op.job.polls++
	if op.job.polls > maxRefusals {
		e.t.Fatalf("step %q is still in progress after %d polls, which take no real time", op.Step, maxRefusals)
	}
	tenth := min(e.now.Sub(op.job.began)/10, 5*time.Minute)
	e.at(e.now.Add(max(progress.After, refusal.After, tenth, time.Second)), poll)
	return true
}
