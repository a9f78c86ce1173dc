package control

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// RecoveryState is what a recovery from lost history needs from an operator.
type RecoveryState struct {
	// Finished is set if nothing is held because of a loss.
	Finished  bool               `json:"finished"`
	Questions []RecoveryQuestion `json:"questions"`
	// Pending counts the calls and tasks that get further without an operator.
	Pending int `json:"pending"`
	// Behind has the tasks that cannot yet repeat their lost steps, for example because they are paused, blocked or wait for a
	// timer.
	Behind []protocol.TaskID `json:"behind,omitempty"`
	// LostTicks has the ticks of schedules that the loss has dropped.
	LostTicks []dbquery.LostTicks `json:"lost_ticks,omitempty"`

	Progress dbquery.Progress `json:"-"`
}

// RecoveryQuestion is one question for an operator. It groups the calls, tasks or tools (its subjects) that have the same
// workflow, tool, finding and TimingUncertain. A finding is a label for what is known about a subject, such as "not found".
type RecoveryQuestion struct {
	// ID is a digest of the subjects, so an answer covers only what was shown.
	ID       string `json:"id"`
	Workflow string `json:"workflow,omitempty"`
	Tool     string `json:"tool,omitempty"`
	Finding  string `json:"finding"`
	Advice   string `json:"advice"`
	// Answers lists the answers that are allowed for at least one of the subjects.
	Answers  []string          `json:"answers"`
	Subjects []dbquery.Subject `json:"subjects"`
}

// ReadRecovery returns the questions about up to limit calls, and as many tasks. Zero means all.
func (s *Service) ReadRecovery(ctx context.Context, limit int) (RecoveryState, error) {
	progress, err := s.RecoveryProgress(ctx)
	state := RecoveryState{Finished: !progress.Unfinished, Questions: []RecoveryQuestion{}, Progress: progress}
	if err != nil || state.Finished {
		return state, err
	}
	if state.LostTicks, err = s.LostTicks(ctx); err != nil {
		return state, err
	}
	subjects, err := s.RecoverySubjects(ctx, limit)
	for _, subject := range subjects {
		switch subject.Finding {
		case "pending":
			state.Pending++
		case "behind":
			state.Behind = append(state.Behind, subject.Task)
		default:
			state.add(subject)
		}
	}
	for i, q := range state.Questions {
		if slices.ContainsFunc(s.Tools(), func(t Tool) bool { return t.Name == q.Tool && t.Capabilities.Heartbeat() > 0 }) {
			state.Questions[i].Advice += resumableAdvice
		}
	}
	return state, err
}

func (r *RecoveryState) add(s dbquery.Subject) {
	i := slices.IndexFunc(r.Questions, func(q RecoveryQuestion) bool {
		return q.Workflow == s.Workflow && q.Tool == s.Tool && q.Finding == s.Finding && q.Subjects[0].TimingUncertain == s.TimingUncertain
	})
	if i < 0 {
		i = len(r.Questions)
		r.Questions = append(r.Questions, RecoveryQuestion{Workflow: s.Workflow, Tool: s.Tool, Finding: s.Finding, Advice: adviceFor(s, r.Progress), Answers: []string{}})
	}
	q := &r.Questions[i]
	q.ID = extendID(q.ID, s)
	q.Subjects = append(q.Subjects, s)
	q.Answers = append(q.Answers, s.Answers...)
	slices.Sort(q.Answers)
	q.Answers = slices.Compact(q.Answers)
}

// AwaitsLookups reports whether a lookup has failed, or may yet fail.
func (r RecoveryState) AwaitsLookups() bool {
	return r.Pending > 0 || slices.ContainsFunc(r.Questions, func(q RecoveryQuestion) bool { return q.Finding == "lookup failed" })
}

func extendID(id string, s dbquery.Subject) string {
	if s.TimingUncertain { // an answer that was chosen without that warning is refused
		id += " timing"
	}
	return fmt.Sprintf("%.6x", sha256.Sum256(fmt.Appendln(nil, id, s.Kind, s.ID, s.Version)))
}

// FindRecoveryQuestion returns the question that was shown under id, without the subjects that have joined it since.
func (s *Service) FindRecoveryQuestion(ctx context.Context, id string, limit int) (RecoveryQuestion, error) {
	r, err := s.ReadRecovery(ctx, limit)
	if err != nil {
		return RecoveryQuestion{}, err
	}
	for _, q := range r.Questions {
		q.ID = ""
		for i, subject := range q.Subjects {
			q.ID = extendID(q.ID, subject)
			if q.ID == id {
				q.Subjects = q.Subjects[:i+1]
				return q, nil
			}
		}
	}
	return RecoveryQuestion{}, fmt.Errorf("%w: question %q is answered, has changed or never existed: list the questions again", protocol.ErrNotAllowed, id)
}

// RestOf returns the question about the subjects of q that are not in answered. Its ID is empty if there are none, or if they
// have changed since q was shown.
func (s *Service) RestOf(ctx context.Context, q RecoveryQuestion, answered []dbquery.Subject, limit int) (RecoveryQuestion, error) {
	done, id := map[string]bool{}, ""
	for _, subject := range answered {
		done[subject.ID] = true
	}
	for _, subject := range q.Subjects {
		if !done[subject.ID] {
			id = extendID(id, subject)
		}
	}
	if id == "" {
		return RecoveryQuestion{}, nil
	}
	rest, err := s.FindRecoveryQuestion(ctx, id, limit)
	if errors.Is(err, protocol.ErrNotAllowed) {
		err = nil
	}
	return rest, err
}

// IsConfirmation reports whether q asks the operator to confirm that lost signals, approvals and cancellations were sent again.
func (q RecoveryQuestion) IsConfirmation() bool { return q.Subjects[0].Kind == dbquery.SubjectInputs }

// AnswerList names the answers for display.
func (q RecoveryQuestion) AnswerList() string {
	return cmp.Or(nameAnswers(q.Answers), "none until the lost inputs are confirmed")
}

// Calls returns the ids of the subjects that are calls.
func (q RecoveryQuestion) Calls() (ids []protocol.OperationID) {
	for _, s := range q.Subjects {
		if s.Kind == dbquery.SubjectCall {
			ids = append(ids, s.Operation())
		}
	}
	return ids
}

// RecoveryAnswer is one answer for some subjects of a question.
type RecoveryAnswer struct {
	Answer string
	// Only selects subjects by their own id or their task's. Nil selects all.
	Only []string
	// Results has what the workflows get from the calls, by operation id.
	Results map[string]json.RawMessage
	// Result is for each selected call that has none in Results, and none from a lookup.
	Result json.RawMessage
	Actor  store.Actor
}

// Select checks the answer, and returns the subjects that it is for. It brings a into the form that AnswerRecovery needs.
func (a *RecoveryAnswer) Select(q RecoveryQuestion) ([]dbquery.Subject, error) {
	if a.Answer == answerNotMadeSend {
		a.Answer = answerStopped
	}
	if !slices.Contains(q.Answers, a.Answer) {
		return nil, fmt.Errorf("%w: answer %q: the answers to this question are: %s", protocol.ErrInvalid, q.AnswerName(a.Answer), q.AnswerList())
	}
	err := cmp.Or(CheckReason(a.Actor),
		require(len(a.Results) == 0 || a.Answer == answerHappened || a.Answer == answerRefused, "results", "apply only to happened and refused"),
		require(a.Result == nil || a.Answer == answerHappened, "result", "applies only to happened"),
		require(a.Result == nil || json.Valid(a.Result), "result", `must be JSON, such as {"id": "ch_1"}`))
	subjects := slices.DeleteFunc(slices.Clone(q.Subjects), func(s dbquery.Subject) bool {
		return a.Only != nil && !slices.Contains(a.Only, s.ID) && !slices.Contains(a.Only, string(s.Task))
	})
	for _, id := range a.Only {
		known := id != "" && slices.ContainsFunc(subjects, func(s dbquery.Subject) bool { return id == s.ID || id == string(s.Task) })
		err = cmp.Or(err, require(known, "only", fmt.Sprintf("has %q, which is not in this question", id)))
	}
	for _, id := range slices.Sorted(maps.Keys(a.Results)) {
		known := slices.ContainsFunc(subjects, func(s dbquery.Subject) bool { return id == s.ID })
		err = cmp.Or(err, require(known, "results", fmt.Sprintf("has %q, which is not a selected call", id)),
			require(json.Valid(a.Results[id]), "results", fmt.Sprintf("must have JSON for %q", id)))
	}
	sharing := slices.DeleteFunc(slices.Clone(subjects), func(s dbquery.Subject) bool { _, shared := a.resultFor(s); return !shared })
	err = cmp.Or(err, require(a.Result == nil || len(sharing) > 0, "result", "is not needed: each selected call has one"))
	if len(sharing) == 1 { // one call's result is its own, so anything may read it
		results := map[string]json.RawMessage{sharing[0].ID: a.Result}
		maps.Copy(results, a.Results)
		a.Results, a.Result = results, nil
	}
	return subjects, cmp.Or(err, require(len(subjects) > 0, "only", "must select something"))
}

// AnswerRecovery applies an answer to the first subjects, as many as fit in one batch, and returns an outcome for each of
// those. A failure that concerns only one subject is reported in its outcome, and not as the error.
func (s *Service) AnswerRecovery(ctx context.Context, a RecoveryAnswer, subjects []dbquery.Subject) ([]DecisionItem, error) {
	items := make([]DecisionItem, len(subjects))
	for i, subject := range subjects {
		items[i] = DecisionItem{OperationID: subject.Operation(), Version: subject.Version, TaskID: subject.Task, Tool: subject.Tool}
	}
	n, err := decideBatch(items, func(i int) error { return s.answer(ctx, a, subjects[i]) })
	channels := []string{store.ChannelOperations, store.ChannelResults, store.ChannelRuns}
	_ = dbconn.Notify(ctx, s.store.Pool(), channels, make([]string, len(channels))) // the processes also poll
	return items[:n], err
}

func (s *Service) answer(ctx context.Context, a RecoveryAnswer, subject dbquery.Subject) (err error) {
	if !slices.Contains(subject.Answers, a.Answer) {
		return fmt.Errorf("%w: its answers are: %s", protocol.ErrNotAllowed, nameAnswers(subject.Answers))
	}
	id := subject.Operation()
	result, shared := a.resultFor(subject)
	if shared {
		err = s.checkSharedResult(ctx, id)
	}
	if err == nil && a.Answer == answerHappened && (result != nil || !subject.HasResult) {
		_, err = s.CheckResult(ctx, id, result)
	}
	if err == nil && result != nil {
		result, err = s.protectResult(ctx, id, result)
	}
	if err == nil && a.Answer == answerRefused {
		subject.Misfit, err = s.missesInputType(ctx, subject)
	}
	if err != nil {
		return err
	}
	outcome, err := s.AnswerSubject(ctx, subject, a.Answer, result, a.Actor.Name, a.Actor.Reason)
	switch {
	case err != nil || outcome == "ok":
		return err
	case outcome == "proposed" || outcome == "same_person":
		return fmt.Errorf("%w: another operator must give the same answer", protocol.ErrSecondPerson)
	case outcome == "behind":
		return fmt.Errorf("%w: first decide the open call that has its intent or resource", protocol.ErrNotAllowed)
	case outcome == "not_allowed":
		return fmt.Errorf("%w: a request may still be in flight: answer again later", protocol.ErrNotAllowed)
	}
	return fmt.Errorf("%w: it has changed since it was shown", protocol.ErrNotAllowed)
}

// missesInputType reports whether a call's tool is a Go function of this program, and cannot decode its request.
func (s *Service) missesInputType(ctx context.Context, call dbquery.Subject) (bool, error) {
	input := config.InputTypes(s.options.Factories)[call.Tool]
	if input == nil {
		return false, nil
	}
	op, err := s.store.GetOperation(ctx, call.Operation())
	if err != nil {
		return false, err
	}
	_, misfit := input.Signature(op.Request)
	return misfit != nil, nil
}
