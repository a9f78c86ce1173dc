package console

import (
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// sendSignal leads to the run's page, which shows whether the workflow accepts the data.
func (c *Console) sendSignal(q *request) (string, error) {
	id, err := parseRun(q.PathValue("id"))
	if err != nil {
		return "", err
	}
	field := func(name string) string { return strings.TrimSpace(q.PostFormValue(name)) }
	sent, err := c.Control.SendSignal(q.Context(), store.Signal{
		RunID: id, Name: field("name"), Data: []byte(field("data")), Key: field("key"), Question: protocol.StepID(q.PostFormValue("question")),
	}, q.by())
	if sent.Duplicate {
		return "/runs/" + id.String() + "?done=duplicate", err
	}
	return "/runs/" + id.String() + "?done=signalled", err
}

// addQuestions counts the open questions, and adds a page of them if the view includes them.
func (c *Console) addQuestions(q *request, p *inboxPage, view string) error {
	count, err := c.Control.CountQuestions(q.Context())
	if p.Inbox += count; err != nil || view != "" && view != "question" {
		return err
	}
	after, err := q.cursor()
	if err != nil {
		return err
	}
	page, err := c.Control.Questions(q.Context(), store.Page{After: after})
	p.Questions, p.OlderQuestions = page.Items, q.next(page.Next)
	return err
}
