package cli_test

import (
	"html"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/tool/rules"
)

const previewedTool = `tools:
  - name: refund
    kind: http
    input_schema: {additionalProperties: false, properties: {id: {type: string}, body: {}, payer: {}}}
    data: {request: {/payer: omit-from-logs}}
    config:
      url: http://127.0.0.1:1/${request/id}/refund?api_key=SECRET
      auth: {bearer: {token_file: /no/such/file}}
      headers: [{name: X-Auth, value: SECRET}]
      params: [{name: mail, value: "${?request/payer/mail}"}, {name: sig, value_env: NO_SUCH_VARIABLE}]
      body: ${request/body}
`

func TestToolPreviewPrintsTheMaskedCall(t *testing.T) {
	t.Parallel()
	s := &served{t: t, dir: t.TempDir()}
	config := s.file("leasehold.yaml", previewedTool)
	for _, tc := range []struct {
		request, want string
		fails         bool
	}{
		{`{"id":"a/b","body":{},"payer":{"mail":"SECRET"}}`, "POST http://127.0.0.1:1/a%2Fb/refund?api_key=***&mail=***&sig=***\n", false},
		{s.file("request.json", `{"id":"a","body":{"n":9007199254740993}}`), "\n\n{\"n\":9007199254740993}\n", false},
		{`{"id":"a","body":{},"amount":10}`, "will not be sent: /amount\n", true},
		{`{"body":{}}`, `${request/id}`, true},
		{`{"id"`, "--request", true},
	} {
		code, out, said := s.run("tool", "preview", "refund", "--config", config, "--request", tc.request)
		if (code != 0) != tc.fails || !strings.Contains(out+said, tc.want) || strings.Contains(out+said, "SECRET") {
			t.Errorf("%s: exit %d, want %q in:\n%s%s", tc.request, code, tc.want, out, said)
		}
	}
}

func TestPlanIsCheckedWhenItIsSubmitted(t *testing.T) {
	t.Parallel()
	s := serve(t, previewedTool)
	for step, want := range map[string]string{
		`request: {amont: 1}`:                                       "steps[1].request",
		`request: {id: {$ref: "input#/number"}}`:                    "at '/id'",
		`request: {}, compensate: {tool: refund, request: {id: 1}}`: "steps[1].compensate.request",
		`request: {id: {$ref: "steps.a#/id"}}`:                      "",
	} {
		file := s.file("task.yaml", `{task_id: t, workflow: plan, input: {number: 1, steps: [{id: a, tool: refund, request: {}}, {id: b, tool: refund, `+step+`}]}}`)
		for _, via := range []string{"cli", "remote-cli"} {
			if status, output := s.through(via, "task create -f "+file); (status == 200) != (want == "") || !strings.Contains(output, want) {
				t.Errorf("%s, %s: %d %s", via, step, status, output)
			}
		}
	}
}

func TestApproverSeesWhatWillBeSent(t *testing.T) {
	t.Parallel()
	s := serve(t, strings.Replace(previewedTool, "data:", "# data:", 1))
	id := string(s.Plan("refund", approvalTool, `{"id":"p1","body":{},"amount":10,"payer":{"name":"n"}}`)[0])
	shows := func(via, request, want string) bool {
		status, output := s.through(via, request)
		if status != 200 || strings.Contains(output, "SECRET") {
			t.Errorf("%s: %d %s", request, status, output)
		}
		return strings.Contains(html.UnescapeString(output), want)
	}
	const unsent, differs = "will not be sent: /amount, /payer/name", "a dispatcher has other settings"
	page := "/operations/" + url.PathEscape(id)
	for via, request := range map[string]string{"cli": "operation show " + id, "console": page} {
		for _, want := range []string{"POST http://127.0.0.1:1/p1/refund?", unsent, "'amount' not allowed"} {
			if !shows(via, request, want) {
				t.Errorf("%s lacks %q", request, want)
			}
		}
	}
	if !shows("console", "/inbox", unsent) || shows("console", page, differs) {
		t.Error("the inbox lacks the warning, or the page warns of a dispatcher that does not exist")
	}
	report := rules.Report{Role: "dispatcher", Tools: map[string]rules.Tool{"refund": {Mapping: "other"}}}
	if _, err := rules.On(s.Dispatcher.Pool()).NewProcess("new", report).Report(t.Context(), time.Minute); err != nil {
		t.Fatal(err)
	}
	if !shows("console", page, differs) {
		t.Error("the page does not warn of the dispatcher's mapping")
	}
}
