package control

import (
	"context"
	"errors"
	"slices"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// SendSignal sends a signal to a run or a task. The reason is optional, because applications
// send signals too.
func (s *Service) SendSignal(ctx context.Context, signal store.Signal, by store.Actor) (store.SentSignal, error) {
	signal.FromSubmitter = callerOf(ctx).submitter
	ctx, err := s.admitSignal(ctx, &signal)
	if err != nil {
		return store.SentSignal{}, err
	}
	if signal.Start != nil {
		if err := checkReservedID("start.task_id", signal.Start.TaskID); err != nil {
			return store.SentSignal{}, err
		}
	}
	if err := s.checkMessage(ctx, signal); err != nil {
		return store.SentSignal{}, err
	}
	// Read before sending, because the message itself may lead to a question or an approval.
	waitsFor := s.messageWaitsFor(ctx, signal)
	sent, err := s.store.SendSignal(ctx, signal, by)
	if err == nil {
		s.logSignal(ctx, signal, sent, by)
		sent.Warning = s.messageWarning(ctx, signal, sent.RunID)
	}
	if err == nil && !sent.Duplicate {
		sent.WaitsFor = waitsFor
	}
	if invalid, ok := errors.AsType[*protocol.FieldError](err); ok {
		err = invalidField(invalid.Field, "is not valid: "+invalid.Err.Error())
	}
	return sent, err
}

// ListQuestions returns up to p.Limit open questions, newest first.
func (s *Service) ListQuestions(ctx context.Context, p store.Page) ([]store.OpenQuestion, error) {
	if IsLimited(ctx) {
		return s.scopedQuestions(ctx, p)
	}
	questions, err := s.store.ListQuestions(ctx, p)
	if err != nil {
		return nil, err
	}
	tasks := make([]protocol.TaskID, len(questions))
	for i, q := range questions {
		tasks[i] = q.TaskID
	}
	private, err := s.hiddenTasks(ctx, tasks)
	if err != nil {
		return nil, err
	}
	unread := unreadTargets{}
	for i, q := range questions {
		maskQuestion(&questions[i].Question, q.TaskID, q.Workflow, slices.Contains(private, q.TaskID))
		unread.add(q.TaskID, &questions[i].UnreadMessages)
	}
	return questions, s.setUnread(ctx, unread)
}

// Questions returns a page of open questions, newest first.
func (s *Service) Questions(ctx context.Context, p store.Page) (Page[store.OpenQuestion], error) {
	return ReadPage(p, store.OpenQuestion.Cursor, func(p store.Page) ([]store.OpenQuestion, error) { return s.ListQuestions(ctx, p) })
}

// maskQuestion hides q.Text and q.Problem if private is set, because workflow code may have built them from a hidden
// field. It keeps q.Text for a top-level task of the workflow "plan", whose question is written literally in its input.
func maskQuestion(q *protocol.Question, task protocol.TaskID, workflow string, private bool) {
	literal := workflow == planWorkflow && !task.IsChild()
	q.Text, q.Problem = maskText(q.Text, private && !literal), maskText(q.Problem, private)
}
