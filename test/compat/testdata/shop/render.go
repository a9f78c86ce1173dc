package shop

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/pkg/workflow"
)

const pollAfter = 200 * time.Millisecond

// With these options, a proven absence causes a resend, unless the job is known to be accepted.
var jobs = functool.Options{AbsenceIsProof: true, Attempts: 3, Timeout: 5 * time.Second, MaxRequest: 5 * time.Second}

var render = functool.Define("render", jobs, startJob).WithQuery(findJob).WithUndo(undo)

func startJob(ctx context.Context, in intent) (intent, error) {
	if _, err := post(ctx, in); err != nil {
		return intent{}, err
	}
	return intent{}, functool.InProgress(in.Task+"-job", pollAfter)
}

// findJob returns the job's id, which only the call has reported.
func findJob(ctx context.Context, in intent) (intent, error) {
	switch status, err := send(ctx, http.MethodGet, in); {
	case err != nil:
		return intent{}, err
	case status == http.StatusAccepted:
		return intent{}, functool.InProgress("", pollAfter)
	case status == http.StatusNotFound:
		return intent{}, functool.ErrAbsent
	case status != http.StatusOK:
		return intent{}, fmt.Errorf("status %d", status)
	}
	return intent{Task: functool.Request(ctx).RemoteID}, nil
}

var rendering = workflow.Define("rendering", func(ctx context.Context, run *workflow.Run, name string) (string, error) {
	job, err := render.Call(ctx, run, "call", intent{Task: name + "/call"})
	return job.Task, err
})
