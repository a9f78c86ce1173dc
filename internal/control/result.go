package control

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// MaxResultWait limits one call of TaskResult. It is below the HTTP server's write timeout.
const MaxResultWait = 20 * time.Second

// maskedReason explains a document that is withheld whole.
const maskedReason = "a tool's data policy, such as omit-from-logs, hides a field of this task or a related one, and copies of that field cannot be detected. " +
	"A submitter's token with unmask=own (leasehold console new-token --unmask-own) can get the result and values of the tasks that were created under its name"

// TaskResult returns a task's state when the task has finished, or after wait or MaxResultWait.
func (s *Service) TaskResult(ctx context.Context, id protocol.TaskID, wait time.Duration) (store.TaskResult, error) {
	r, err := s.awaitResult(ctx, id, wait)
	if err != nil || r.Masked == "" || r.Status != protocol.RunSucceeded {
		return r, err
	}
	if allowed, err := s.mayUnmask(ctx, id); !allowed {
		return r, err
	}
	run, err := s.store.GetRun(unlimited(ctx), r.RunID)
	if err != nil {
		return r, err
	}
	r.Result, r.Masked = maskDocument(run.Result, false), ""
	return r, nil
}

func (s *Service) awaitResult(ctx context.Context, id protocol.TaskID, wait time.Duration) (store.TaskResult, error) {
	if wait <= 0 {
		return s.readResult(ctx, id)
	}
	task, until := subject{watchResult, string(id)}, time.Now().Add(min(wait, MaxResultWait))
	admitted := false
	for u := range s.watcher.follow(ctx, task, until) {
		if !admitted {
			if err := s.admitWatched(ctx, id, u.watchState); err != nil {
				return store.TaskResult{}, err
			}
			admitted = true
		}
		var err error
		r := store.TaskResult{TaskID: id, RunID: u.Run, Status: protocol.RunStatus(u.Status)}
		switch {
		case u.Result != "":
			r.Result = polledResult(u.watchState)
		case !task.isOpen(u.watchState):
			r, err = s.readResult(unlimited(ctx), id)
		case u.cause != nil:
			r.Cause = *u.cause
		}
		if err != nil || r.Status.Terminal() || !u.at.Before(until) {
			return r, err
		}
	}
	return store.TaskResult{}, context.Cause(ctx)
}

func (s *Service) readResult(ctx context.Context, id protocol.TaskID) (store.TaskResult, error) {
	if IsLimited(ctx) {
		if _, err := s.findInScope(ctx, id, protocol.RunID{}); err != nil {
			return store.TaskResult{}, err
		}
		ctx = unlimited(ctx)
	}
	r, err := s.readMaskedResult(ctx, id)
	if err != nil {
		return r, err
	}
	if !r.Status.Terminal() {
		kinds, err := s.readCauses(ctx, []protocol.RunID{r.RunID})
		r.Cause = kinds[r.RunID]
		return r, err
	}
	return s.explainEnd(ctx, r)
}

// explainEnd adds why a task has failed, and why its result is masked.
func (s *Service) explainEnd(ctx context.Context, r store.TaskResult) (store.TaskResult, error) {
	doc := r.Result
	if r.Status == protocol.RunFailed {
		code, operation, err := dbquery.ReadFailure(ctx, s.store.Pool(), r.RunID)
		if err != nil {
			return r, err
		}
		parts, _ := protocol.ParseOperationID(operation) // zero without an operation
		doc, r.FailureCode, r.FailedStep = r.Failure, store.FailureCode(code), parts.StepID
	}
	// Skip the query below if the document is clearly not masked. The prefix alone does not prove that it
	// is masked, because a workflow can return a document that looks like a mask.
	if !bytes.HasPrefix(doc, []byte(`{"$masked"`)) {
		return r, nil
	}
	private, err := s.hiddenTasks(ctx, []protocol.TaskID{r.TaskID})
	if len(private) > 0 {
		r.Masked = maskedReason
	}
	return r, err
}

func (s *Service) readMaskedResult(ctx context.Context, id protocol.TaskID) (store.TaskResult, error) {
	r, err := s.store.TaskResult(ctx, id, 0)
	if err != nil || !r.Status.Terminal() || len(s.privateTools) == 0 {
		return r, err
	}
	// The database masks by the policies that it knows. Apply the configured ones too.
	run, err := s.GetRun(ctx, r.RunID)
	if errors.Is(err, protocol.ErrNotFound) {
		return store.TaskResult{TaskID: id, RunID: r.RunID, Status: r.Status, Purged: r.Status != protocol.RunCancelled}, nil
	}
	r.Result, r.Failure = run.Result, run.Failure
	return r, err
}
