package console

import (
	"strings"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// sendSignal sends a signal and redirects to the run's page, which shows whether the workflow accepts the data.
func (c *Console) sendSignal(q *request) (string, error) {
	id, err := parseRun(q.PathValue("id"))
	if err != nil {
		return "", err
	}
	data, err := q.signalData()
	if err != nil {
		return "", err
	}
	field := func(name string) string { return strings.TrimSpace(q.PostFormValue(name)) }
	sent, err := c.Control.SendSignal(q.Context(), store.Signal{
		RunID: id, Name: field("name"), Data: data, Key: field("key"), Question: protocol.StepID(q.PostFormValue("question")),
	}, q.by())
	if sent.Duplicate {
		return "/runs/" + id.String() + "?done=duplicate", err
	}
	return "/runs/" + id.String() + "?done=signalled", err
}

type revealPage struct {
	frame

	Run      protocol.RunID
	Question protocol.Question
}

// revealQuestion shows the unmasked text of a question directly in the response to the form's POST. The page has no URL of its
// own, so it cannot be viewed again without a new audit entry.
func (c *Console) revealQuestion(q *request) error {
	if err := q.checkAction(access.Admin); err != nil {
		return err
	}
	id, err := parseRun(q.PathValue("id"))
	if err != nil {
		return err
	}
	p := revealPage{frame: q.frame("Revealed question", "inbox"), Run: id}
	if p.Question, err = c.Control.RevealQuestion(q.Context(), id, protocol.StepID(q.PostFormValue("question")), q.by()); err != nil {
		return err
	}
	p.Still = true
	q.show(200, "reveal", p)
	return nil
}

// addQuestions counts the open questions, and adds a page of them if the view includes them.
func (c *Console) addQuestions(q *request, p *inboxPage, view string) (int, error) {
	count, err := c.Control.CountQuestions(q.Context())
	p.Inbox += count
	if err != nil || view != "" && view != "question" {
		return count, err
	}
	after, err := q.cursor()
	if err != nil {
		return 0, err
	}
	page, err := c.Control.Questions(q.Context(), store.Page{After: after})
	p.Questions, p.OlderQuestions = page.Items, q.next(page.Next)
	return count, err
}
