//go:build ci

package console_test

import (
	"context"
	"encoding/json"
	"html"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/runtest"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// asks returns a workflow that returns the answer to its question.
func asks[T any]() workflow.Workflow {
	return workflow.Define("asks", func(ctx context.Context, run *workflow.Run, _ json.RawMessage) (T, error) {
		return workflow.Signal[T]("reply").Ask(ctx, run, "ask", "Which card?").Get(ctx)
	})
}

type refundAnswer struct {
	Amount   json.Number `json:"amount"`
	Approved bool        `json:"approved"`
	Note     string      `json:"note"`
}

var (
	signalForm  = regexp.MustCompile(`(?s)<form method="post" action="/runs/[^"]+/signal">.*?</form>`)
	hiddenInput = regexp.MustCompile(`type="hidden" name="(\w+)" value="([^"]*)"`)
	answerInput = regexp.MustCompile(`<(?:input type="(checkbox|number)"|(textarea))[^>]* name="(answer-\d+|data)"`)
)

func TestAnswerFormFitsTheQuestion(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		workflow                  workflow.Workflow
		inputs                    string
		invalid, problem          string
		submitted, workflowResult string
	}{
		"text":    {asks[string](), "textarea answer-0", "answer-0=+", "Answer must be given", "answer-0=The+%22Visa%22%0D%0Aplease", `"The \"Visa\"\nplease"`},
		"boolean": {asks[bool](), "checkbox answer-0", "", "", "", `false`},
		"flat object": {
			asks[refundAnswer](), "number answer-0 checkbox answer-1 textarea answer-2", "answer-0=12,5", "Amount must be a number",
			"answer-0=12345678901234567890&answer-1=1", `{"note": "", "amount": 12345678901234567890, "approved": true}`,
		},
		"nested object": {
			asks[struct{ Lines []int }](), "textarea data", "data=all", `Data is not valid JSON. The question expects an answer like {"Lines":null}`,
			`data={"Lines":[1]}`, `{"Lines": [1]}`,
		},
		"any JSON": {asks[json.RawMessage](), "textarea data", "data=The+Visa+please", "Put text in double quotes", `data="Visa"`, `"Visa"`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := setup(t)
			run := runtest.Start(t, s.Scene, c.workflow)
			runtest.Await(t, s.Scene, run, "waiting for signal")
			form := signalForm.FindString(s.send("otto", "/inbox", "", nil).body)
			var inputs []string
			for _, m := range answerInput.FindAllStringSubmatch(form, -1) {
				inputs = append(inputs, m[1]+m[2], m[3])
			}
			if got := strings.Join(inputs, " "); got != c.inputs {
				t.Errorf("inputs %q, want %q", got, c.inputs)
			}
			values := url.Values{"reason": {"asked the customer"}}
			for _, m := range hiddenInput.FindAllStringSubmatch(form, -1) {
				values.Set(m[1], html.UnescapeString(m[2]))
			}
			post := func(fields string) answer {
				return s.send("otto", "/runs/"+run.String()+"/signal", values.Encode()+"&"+fields, nil)
			}
			if c.invalid != "" {
				if got := post(c.invalid); got.status != 422 || !strings.Contains(got.text(), c.problem) {
					t.Errorf("invalid answer: %d %s", got.status, got.text())
				}
			}
			if got := post(c.submitted); got.status != 303 {
				t.Fatalf("%d %s", got.status, got.text())
			}
			runtest.Await(t, s.Scene, run, "succeeded")
			if got := s.Text(`SELECT result::text FROM leasehold.agent_runs`); got != c.workflowResult {
				t.Errorf("the workflow received %s, want %s", got, c.workflowResult)
			}
		})
	}
}

func TestOnlyAnAdminRevealsAQuestionAndItIsAudited(t *testing.T) {
	t.Parallel()
	s := setup(t)
	run := "/runs/" + runtest.Agent(t, s.Scene).String()
	s.expect("ada", "/inbox", "Anything else?", "!Reveal")
	s.hideFields()
	for _, path := range []string{"/inbox", run} {
		s.expect("otto", path, "An admin can reveal it", "!Reveal the question", "!Anything else?")
		s.expect("ada", path, "Reveal the question", "!Anything else?")
	}
	const form = "question=turn-2.call-1&reason=on+call"
	for _, c := range []struct {
		person, form string
		status       int
	}{
		{"vera", form, 403},
		{"otto", form, 403},
		{"ada", "question=turn-2.call-1", 422},
		{"ada", "question=turn-1.call-1&reason=x", 409},
		{"ada", form, 200},
	} {
		got := s.send(c.person, run+"/reveal", c.form, nil)
		if got.status != c.status || strings.Contains(got.body, "Anything else? &lt;script") != (c.status == 200) {
			t.Errorf("%+v: %d %s", c, got.status, got.text())
		}
	}
	s.send("ada", "/gate", "state=closed&reason=x", nil)
	if got := s.send("ada", run+"/reveal", form, nil); got.status != 503 || strings.Contains(got.body, "Anything else?") {
		t.Errorf("without an audit entry: %d %s", got.status, got.text())
	}
	if got := s.Text(`SELECT string_agg(concat_ws(' ', actor, task_id, reason, detail), '; ') FROM leasehold.audit_log WHERE action = 'reveal'`); got !=
		`ada agent on call {"step_id": "turn-2.call-1"}` {
		t.Errorf("audit log: %s", got)
	}
	s.expect("ada", "/inbox", "!Anything else?")
}
