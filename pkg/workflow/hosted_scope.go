package workflow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/leasehold/leasehold/internal/hosted/hosting"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// scopeOpener implements hosting.Opener, for framework.Run.
type scopeOpener struct{ run *Run }

func (o scopeOpener) Refuse(misuse protocol.Mismatch) error {
	err := o.run.abort(&MismatchError{misuse})
	if s := o.run.lent.Load(); s != nil {
		s.cancel(err)
	}
	return err
}

func (o scopeOpener) Open(ctx context.Context, id protocol.StepID) (hosting.Scope, error) {
	r := o.run
	if err := r.enter(ctx); err != nil {
		return nil, err
	}
	defer r.leave()
	if err := r.use(id); err != nil {
		return nil, err
	}
	s := &scopedRun{hostedRun: hostedRun{run: r}, id: id}
	s.steps = context.WithValue(ctx, scopeKey{}, s)
	s.root, s.cancel = context.WithCancelCause(context.WithoutCancel(s.steps))
	s.detach = context.AfterFunc(r.ctx, func() { s.cancel(context.Cause(r.ctx)) })
	r.lent.Store(s)
	return s, nil
}

// scopedRun implements hosting.Scope. It does not use the backend's Host: workflowtest has none, and a worker would count
// the execution against a Python app's share of its cache.
type scopedRun struct {
	hostedRun

	id          protocol.StepID
	root, steps context.Context
	// cancel ends root. detach stops the execution's context from calling it.
	cancel context.CancelCauseFunc
	detach func() bool
}

// scopeKey marks the contexts of a scopedRun.
type scopeKey struct{}

func (s *scopedRun) Contexts() (root, steps context.Context) { return s.root, s.steps }

// Recorded includes the steps with record.Early, which have no position. A replay would otherwise take such a model reply for
// a new step, and hold it back for the recorded call that only this reply can cause.
func (s *scopedRun) Recorded() []protocol.StepID {
	j := s.run.journal
	ids := slices.AppendSeq(slices.Collect(maps.Keys(j.positions)), maps.Keys(j.steps))
	return slices.Compact(j.inOrderOfStart(slices.Values(ids)))
}

func (s *scopedRun) GoesOnAfter(steps []protocol.StepID) bool {
	j := s.run.journal
	last := s.run.reached
	for _, id := range steps {
		last = max(last, j.positions[id])
		if _, retried := j.resumed[id]; retried {
			last = max(last, j.inherited) // what the failed run did after this step says nothing about the retry
		}
	}
	for id, position := range j.positions {
		if id != "" && position > last && !s.Reached(id) {
			return true
		}
	}
	return false
}

// Wrote is also true if a call that was open at the start has ended. The ledger keeps that outcome, as the journal keeps a step.
func (s *scopedRun) Wrote() bool {
	return s.run.wrote || slices.ContainsFunc(s.run.state.Operations, func(read Operation) bool {
		op, ok := s.run.journal.latest(read.Step)
		return ok && op.ID == read.ID && op.Status.Final() && !read.Status.Final()
	})
}

func (s *scopedRun) ProtectedFields(tool string) []string { return s.run.backend.ProtectedFields(tool) }

// EncryptedFields is nil, so no parameter counts as withheld from the model, and a tool with such a field cannot be offered.
func (*scopedRun) EncryptedFields(string) []string { return nil }

// ProtectedResult is nil, because only the undo of a Python app copies values.
func (*scopedRun) ProtectedResult(string) []string { return nil }

func (s *scopedRun) Interrupt(cause error) {
	if decided, ok := errors.AsType[*hosting.DecidedError](cause); ok {
		s.cancel(s.run.abort(decided.Err))
	} else {
		s.cancel(s.run.recordStop(&Stopped{Cause: cause}))
	}
}

// refuseStep blocks the run. A step of the workflow would race with the framework's requests, and have no place in their order.
func (s *scopedRun) refuseStep() error {
	return scopeOpener{s.run}.Refuse(protocol.Mismatch{
		Reason:    "the run is used inside framework.Run. Offer a tool with framework.Func, and take other steps before or after the agent",
		Requested: fmt.Sprintf("a step inside framework.Run %q", s.id),
	})
}

func (s *scopedRun) Close() error {
	s.detach()
	s.cancel(nil)
	s.run.lent.Store(nil)
	if cause := context.Cause(s.run.ctx); cause != nil {
		return cmp.Or(s.Ended(), s.run.recordStop(&Stopped{Cause: cause}))
	}
	return s.Ended()
}
