package workflow

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Child is the name of a workflow to run as a child. A [Definition] has the same methods; use Child
// for a workflow that starts itself or is defined in another program.
//
// A child is a task of its own, with its parent's tenant, labels, queue, priority, attempts and deadline. It
// is cancelled if its parent fails or is cancelled, and keeps running if its parent succeeds.
type Child[In, Out any] string

// ChildError reports that a child failed or was cancelled. Returning it fails the run.
type ChildError struct {
	TaskID protocol.TaskID
	Status protocol.RunStatus
	// Message is the child's error text.
	Message string
}

func (e *ChildError) Error() string {
	return strings.TrimSuffix(fmt.Sprintf("task %s %s: %s", e.TaskID, e.Status, e.Message), ": ")
}

// Call starts the child and waits for its result.
func (c Child[In, Out]) Call(ctx context.Context, run *Run, id protocol.StepID, input In) (Out, error) {
	return c.Start(ctx, run, id, input).Get(ctx)
}

// Start starts the child exactly once, without waiting for it.
func (c Child[In, Out]) Start(ctx context.Context, run *Run, id protocol.StepID, input In) Future[Out] {
	return Future[Out]{run.start(ctx, id, "Child", func(ctx context.Context) (source, error) {
		body, digest, err := encodeInput(input)
		if c == "" {
			err = fmt.Errorf("%w: the workflow has no name", protocol.ErrInvalid)
		}
		if err := cmp.Or(err, protocol.ValidateStepID(id)); err != nil {
			return nil, Fail(fmt.Errorf("child of step %q: %w", id, err))
		}
		return run.startChild(ctx, id, childRecord{TaskID: protocol.ChildTaskID(run.RunID(), id), Workflow: string(c), Digest: digest, Input: body})
	})}
}

// encodeInput returns a run's input in canonical form, and its digest.
func encodeInput[In any](input In) (body json.RawMessage, digest string, err error) {
	raw, err := json.Marshal(input)
	if err := cmp.Or(err, protocol.CheckSize(len(raw), protocol.MaxInputBytes)); err != nil {
		return nil, "", fmt.Errorf("input: %w", err)
	}
	return protocol.DigestRequest(raw)
}

// journaledChild is a child with the position of its start, and the last run that started or adopted it.
type journaledChild struct {
	childRecord
	position int
	parent   protocol.RunID
}

func (c childRecord) describe(id protocol.StepID) string {
	return fmt.Sprintf("Child %q of workflow %s, input %.19s", id, c.Workflow, c.Digest)
}

func (r *Run) startChild(ctx context.Context, id protocol.StepID, child childRecord) (source, error) {
	recorded, ok := r.journal.children[id]
	if !ok {
		if err := cmp.Or(r.checkNewChild(id, child), context.Cause(ctx)); err != nil {
			return nil, err
		}
		return &childSource{r, id, child.TaskID}, r.saveEvent(ctx, id, record{Child: &child})
	}
	if recorded.Workflow != child.Workflow || recorded.Digest != child.Digest {
		if err := r.block(protocol.Mismatch{Reason: "the child changed", Recorded: recorded.describe(id), Requested: child.describe(id)}); err != nil {
			return nil, err
		}
	}
	src := &childSource{r, id, recorded.TaskID}
	if recorded.parent == r.RunID() || r.journal.receipts[id] != nil {
		return src, nil
	}
	// After a task retry. A child that the code itself cancelled stays cancelled.
	cancel, cancelled := r.journal.cancels[id]
	child = recorded.childRecord
	if child.Adopt, child.Resume = true, !cancelled || cancel.timedOut; child.Resume {
		if err := r.checkRestart(id, child.describe(id)); err != nil {
			return nil, err
		}
		delete(r.journal.cancels, id)
	}
	return src, r.saveEvent(ctx, id, record{Child: &child})
}

type childSource struct {
	*Run
	id   protocol.StepID
	task protocol.TaskID
}

func (s *childSource) poll(_ context.Context, w *waitSet) (time.Time, bool) {
	if recorded := s.journal.receipts[s.id]; recorded != nil {
		return s.local(recorded.At), true
	}
	e, ok := s.mailbox.events[string(s.task)]
	if !ok {
		w.Events = append(w.Events, string(s.task))
	}
	return s.local(e.At), ok
}

func (s *childSource) outcome(ctx context.Context) (json.RawMessage, error) {
	if recorded := s.journal.receipts[s.id]; recorded != nil {
		return asReplayed(recorded.Data)
	}
	e, ended := s.mailbox.events[string(s.task)]
	switch {
	case !ended || s.journal.cancels[s.id].timedOut:
		if err := s.requestCancel(ctx, true); err != nil {
			return nil, err
		}
		return nil, s.fail(s.id, Fail(timedOut(ctx, s.id, true)))
	case e.Status != protocol.RunSucceeded:
		var failure struct{ Error, Message string }
		if raw, err := fromStorable(e.Data); err != nil || json.Unmarshal(raw, &failure) != nil {
			failure.Error = string(e.Data)
		}
		return nil, s.fail(s.id, Fail(&ChildError{s.task, e.Status, cmp.Or(failure.Error, failure.Message)}))
	}
	if err := s.receive(ctx, s.id, receipt{Event: e}); err != nil {
		return nil, err
	}
	return asReplayed(e.Data)
}

func (s *childSource) cancel(ctx context.Context) error { return s.requestCancel(ctx, false) }

func (s *childSource) requestCancel(ctx context.Context, timedOut bool) error {
	if _, cancelled := s.journal.cancels[s.id]; cancelled {
		return nil
	}
	return s.saveCancel(ctx, s.id, cancelRecord{Steps: []protocol.StepID{s.id}, Child: s.task, TimedOut: timedOut})
}
