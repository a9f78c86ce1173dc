//go:build suite

package ordinary_test

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/test/lab"
)

// refusals are the ways in which a provider refuses every request of an account.
var refusals = []modeltest.Reply{
	modelError(http.StatusBadRequest, "invalid_request_error", "You have reached your usage limits. You will regain access next month."),
	modelError(http.StatusForbidden, "permission_error", "This workspace is suspended."),
	modelError(http.StatusNotFound, "not_found_error", "model: scripted"),
	modelError(http.StatusTooManyRequests, "rate_limit_error", "The monthly budget is spent."),
	{Status: http.StatusBadRequest, Body: `[{"error": {"code": 400, "status": "INVALID_ARGUMENT", "message": "API key expired."}}]`},
}

func modelError(status int, kind, message string) modeltest.Reply {
	return modeltest.Reply{Status: status, Body: fmt.Sprintf(`{"error": {"type": %q, "message": %q}}`, kind, message)}
}

// model passes a user's JSON message to its tool, and answers anything else with a word.
type model struct {
	url string
	// refusal, if set, is the response to every request.
	refusal           atomic.Pointer[modeltest.Reply]
	answered, refused atomic.Int64
	// heardError is set once a request has the text of an exception in testdata/records.py.
	heardError atomic.Bool
}

func newModel(t lab.T) *model {
	m := &model{}
	server := modeltest.Start(m.reply)
	t.Cleanup(server.Close)
	m.url = server.BaseURL
	return m
}

func (m *model) reply(r modeltest.Request) modeltest.Reply {
	if refusal := m.refusal.Load(); refusal != nil {
		m.refused.Add(1)
		return *refusal
	}
	if bytes.Contains(r.Body, []byte(forbidden+"-")) {
		return modelError(http.StatusBadRequest, "invalid_request_error", "This prompt is not accepted.")
	}
	if bytes.Contains(r.Body, []byte("the records service answered 500")) {
		m.heardError.Store(true)
	}
	m.answered.Add(1)
	last := r.Messages[len(r.Messages)-1]
	if last.Role == "user" && strings.HasPrefix(last.Content, "{") && len(r.Tools) > 0 {
		return modeltest.Calls(modeltest.Call(r.Tools[0].Function.Name, last.Content))
	}
	return modeltest.Reply{Text: "Done"}
}

// modelEntry returns the lane's item of the models section.
func (l *lane) modelEntry() string {
	apis := []string{"chat", "responses", "anthropic"}
	return fmt.Sprintf("- {name: %s, api: %s, model: scripted, base_url: %q}\n", l.name, apis[l.variant%uint64(len(apis))], l.model.url)
}
