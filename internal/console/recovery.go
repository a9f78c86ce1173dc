package console

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// addRecovery adds the questions of a recovery to the inbox, and returns items without the calls that those questions cover.
// A question can span tenants, so an operator who is limited to tenants gets no questions and keeps one row for each call.
func (c *Console) addRecovery(q *request, p *inboxPage, items []store.InboxItem) ([]store.InboxItem, error) {
	if control.IsLimited(q.Context()) {
		return items, nil
	}
	state, err := c.Control.ReadRecovery(q.Context(), maxDecided)
	if err != nil || len(state.Questions)+len(state.Behind)+len(state.LostTicks)+state.Pending == 0 {
		return items, err
	}
	p.Recovery = &state
	p.frame.Inbox += len(state.Questions)
	return slices.DeleteFunc(items, func(i store.InboxItem) bool { return control.AwaitsOnlyRecovery(i.OperationView) }), nil
}

// recoveryPage shows one question of a recovery.
type recoveryPage struct {
	frame

	Question control.RecoveryQuestion
}

// MayAnswer reports whether the user may answer the question. Confirming that the lost inputs were
// sent again requires an admin, because that answer opens the gate.
func (p recoveryPage) MayAnswer() bool {
	return len(p.Question.Answers) > 0 && (p.MayGate() || p.MayAct() && !p.Question.IsConfirmation())
}

func (c *Console) readRecoveryPage(q *request) (recoveryPage, error) {
	question, err := c.Control.FindRecoveryQuestion(q.Context(), q.PathValue("id"), maxDecided)
	if err != nil {
		return recoveryPage{}, err
	}
	p := recoveryPage{frame: q.frame(question.Title(), "inbox"), Question: question}
	p.Still = true
	return p, nil
}

func (c *Console) recoveryQuestion(q *request) error {
	p, err := c.readRecoveryPage(q)
	if errors.Is(err, protocol.ErrNotAllowed) { // the question has changed
		q.redirect("/inbox")
		return nil
	}
	if err != nil {
		return err
	}
	if err := c.Control.DescribeCalls(q.Context(), p.Question.Subjects); err != nil {
		return err
	}
	q.show(http.StatusOK, "recovery", p)
	return nil
}

func (c *Console) answerRecovery(q *request) error {
	if err := q.checkAction(access.Operator); err != nil {
		return err
	}
	p, err := c.readRecoveryPage(q)
	if err != nil {
		return err
	}
	a := control.RecoveryAnswer{Answer: q.PostFormValue("answer"), Only: q.PostForm["only"], Results: map[string]json.RawMessage{}, Actor: q.by()}
	switch {
	case !p.MayAnswer():
		return errForbidden
	case a.Only == nil && !p.Question.IsConfirmation():
		return formError{"Select the rows that your answer is for."}
	}
	for _, id := range a.Only {
		if result := strings.TrimSpace(q.PostFormValue("result " + id)); result != "" {
			a.Results[id] = json.RawMessage(result)
		}
	}
	if result := strings.TrimSpace(q.PostFormValue("result")); result != "" {
		a.Result = json.RawMessage(result)
	}
	subjects, err := a.Select(p.Question)
	if err != nil {
		return err
	}
	items, err := c.Control.AnswerRecovery(q.Context(), a, subjects)
	if len(items) == 0 {
		return err
	}
	done := bulkDecisionPage{bulkPage: bulkPage{frame: p.frame}, Items: items}
	var decided []dbquery.Subject
	for i, item := range items {
		if item.Outcome == control.OutcomeDecided {
			decided = append(decided, subjects[i])
		}
	}
	done.Rest, _ = c.Control.RestOf(q.Context(), p.Question, decided, maxDecided) // the answer is applied, and the inbox has the rest too
	done.advance(nil, len(items))
	if left := len(subjects) - len(items); left > 0 {
		done.Skipped += left
		done.Errors = append(done.Errors, fmt.Sprintf("%d more did not fit into one request, and are still in the inbox.", left))
	}
	q.show(http.StatusOK, "bulk_decision", done)
	return nil
}
