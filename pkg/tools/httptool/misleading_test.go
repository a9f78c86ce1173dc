package httptool_test

import (
	"cmp"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/tools"
)

func TestNotFoundWithoutJSONIsNoVerdictOfTheService(t *testing.T) {
	t.Parallel()
	const page, plain = "404 page not found\n", "text/plain"
	for _, c := range []struct {
		name, config, body, contentType string
		status, attempt                 int
		noneExecuted                    bool
		want                            tools.Kind
		ended                           tools.Ending
	}{
		{name: "a router's page", body: page, want: tools.NotExecuted, ended: tools.EndedWithoutRoute},
		{name: "405", status: 405, body: "<html></html>", contentType: "text/html", want: tools.NotExecuted, ended: tools.EndedWithoutRoute},
		{name: "no body", contentType: "application/json", want: tools.NotExecuted, ended: tools.EndedWithoutRoute},
		{name: "only the number", body: "404", want: tools.NotExecuted, ended: tools.EndedWithoutRoute},
		{name: "while none was executed", body: page, attempt: 5, noneExecuted: true, want: tools.NotExecuted, ended: tools.EndedWithoutRoute},
		{
			name: "with a rule for other bodies", config: "answers: [{pointer: /state, in: [declined], means: rejected}]", body: page,
			want: tools.NotExecuted, ended: tools.EndedWithoutRoute,
		},
		{name: "after a lost response", body: page, attempt: 2, want: tools.Unknown, ended: tools.EndedWithError},
		{name: "a read", config: "capabilities: {read_only: true}", body: page, attempt: 2, want: tools.Rejected, ended: tools.EndedWithoutRoute},
		{name: "a GET", config: "method: GET", body: page, want: tools.Rejected, ended: tools.EndedWithoutRoute},

		{name: "the service's refusal", body: `{"error":"no such account"}`, want: tools.Rejected},
		{name: "its refusal of a read", config: "capabilities: {read_only: true}", body: `"no such account"`, contentType: "application/json", want: tools.Rejected},
		{name: "its long refusal", config: "max_answer: 10", body: `{"error":"no such account"}`, contentType: "application/json", want: tools.Rejected},
		{name: "another status", status: 410, body: "gone", want: tools.Rejected},
		{name: "the tool's own rule", config: "answers: [{status: [404], means: rejected}]", body: page, want: tools.Rejected},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			r := serve(t, says(cmp.Or(c.status, 404), c.body, "Content-Type", cmp.Or(c.contentType, plain)))
			req := request(`{}`)
			req.Attempt, req.NoneExecuted = max(c.attempt, 1), c.noneExecuted
			o := call(t, tool(t, "url: "+r.URL+"\n"+c.config), req)
			mustBe(t, o, c.want)
			if o.Ended != c.ended {
				t.Errorf("ended %q, want %q", o.Ended, c.ended)
			}
		})
	}
}

func TestWriteWithAnErrorInItsBodyIsUnknown(t *testing.T) {
	t.Parallel()
	const declined = `{"ok":false,"error":"card_declined"}`
	long := strings.Repeat("x", 100)
	for _, c := range []struct {
		config, body string
		want         tools.Kind
	}{
		{body: declined, want: tools.Unknown},
		{body: `{"id":1, "success" : false}`, want: tools.Unknown},
		{body: `{"ok":"false"}`, want: tools.Unknown},
		{body: `{"Success":false}`, want: tools.Unknown},
		{body: `{"Error":"no"}`, want: tools.Unknown},
		{body: `{"status":"error","message":"no"}`, want: tools.Unknown},
		{body: `{"error":{"code":7}}`, want: tools.Unknown},
		{body: `{"data":null,"errors":[{"message":"no"}]}`, want: tools.Unknown},
		{body: `{"ok":true,"ok":false}`, want: tools.Unknown},
		{config: "preset: ietf\ncapabilities: {max_request: 1m}", body: declined, want: tools.Unknown},
		{config: "max_answer: 50", body: `{"errors":["` + long + `"]}`, want: tools.Unknown},

		{body: `{"ok":true,"success":true,"paid":false}`, want: tools.Succeeded},
		{body: `{"ok":null,"error":null,"errors":[ ]}`, want: tools.Succeeded},
		{body: `{"error":"","errors":{}}`, want: tools.Succeeded},
		{body: `{"error":0,"errors":false}`, want: tools.Succeeded},
		{body: `{"last":` + declined + `,"error_count":1}`, want: tools.Succeeded},
		{body: `[` + declined + `]`, want: tools.Succeeded},
		{body: `no "error" here`, want: tools.Succeeded},
		{config: "max_answer: 50", body: `{"errors":false,"items":["` + long + `"]}`, want: tools.Succeeded},
		{config: "capabilities: {read_only: true}", body: declined, want: tools.Succeeded},
		{config: "method: GET", body: declined, want: tools.Succeeded},
		{config: "preset: python", body: declined, want: tools.Succeeded},
		{config: "answers: [{status: [200], means: succeeded}]", body: declined, want: tools.Succeeded},
		{config: "answers: [{pointer: /error, in: [card_declined], means: rejected}]", body: declined, want: tools.Rejected},
	} {
		r := serve(t, says(200, c.body, "Leasehold-Outcome", "succeeded"))
		o := call(t, tool(t, "url: "+r.URL+"\n"+c.config), request(`{}`))
		if o.Kind != c.want || (o.Ended == tools.EndedAmbiguously) != (c.want == tools.Unknown) {
			t.Errorf("%s with %q: %s (%s), ended %q", c.body, c.config, o.Kind, o.Detail, o.Ended)
		}
	}
}

func TestQueryWithAnErrorInItsBodyConfirmsNothing(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		found, body string
		want        tools.Kind
	}{
		{"", `{"ok":false,"error":"not_found"}`, tools.Unknown},
		{"/data/0", `{"data":[{"id":1,"success":false}]}`, tools.Unknown},
		{"/data/0", `{"data":[{"id":1,"success":true}]}`, tools.Succeeded},
	} {
		r := serve(t, says(200, c.body))
		made := tool(t, yamlf("{url: %[1]q, query: {url: %[1]q, found: %q}, capabilities: {class: operation_query}}", r.URL, c.found))
		mustBe(t, ask(t, made, request(`{}`)), c.want)
	}
}
