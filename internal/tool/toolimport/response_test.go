package toolimport_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/tool/toolimport"
	"github.com/leasehold/leasehold/pkg/tools"
)

func TestDeclaredResponseGetsARuleOrAWarning(t *testing.T) {
	t.Parallel()
	const flag = `content: {application/json: {schema: {allOf: [{$ref: "@Reply"}]}}}`
	key := "parameters: [{name: Idempotency-Key, in: header}]"
	offered := regexp.MustCompile(`# - (\{.*)`)
	// printed is the outcome of the entry as printed, and chosen that with the rule from its comment.
	for name, c := range map[string]struct {
		method, preset, response, parameters, warning string
		status                                        int
		printed, chosen                               tools.Kind
	}{
		"conflict":                       {status: 409, printed: tools.Rejected},
		"precondition":                   {status: 412, printed: tools.Rejected},
		"conflict of a read":             {method: "get", preset: "ietf", status: 409, printed: tools.Rejected},
		"conflict with our key":          {preset: "ietf", status: 409, warning: "409", printed: tools.InProgress, chosen: tools.Rejected},
		"conflict with the caller's key": {parameters: key, status: 409, warning: "409", printed: tools.Unknown, chosen: tools.Rejected},
		"accepted":                       {status: 202, response: "description: Queued", warning: "202 (Queued)", printed: tools.InProgress, chosen: tools.Succeeded},
		"multi-status":                   {status: 207, warning: "207", printed: tools.Unknown, chosen: tools.Succeeded},
		"forbidden":                      {status: 403, warning: "403", printed: tools.NotExecuted, chosen: tools.Rejected},
		"flag":                           {status: 200, response: flag, warning: `"ok", and false needs manual review`, printed: tools.Unknown, chosen: tools.Rejected},
		"redirected read":                {method: "get", status: 302, warning: "only redirects", printed: tools.Rejected},
		"redirected write":               {status: 303, warning: "only redirects", printed: tools.Unknown, chosen: tools.Succeeded},
		"failed read":                    {method: "head", status: 503, printed: tools.Unknown},
		"failed write":                   {status: 503, printed: tools.Unknown},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.WriteHeader(c.status)
				fmt.Fprint(w, `{"ok": false, "error": "CHANGE_ME"}`)
			}))
			defer server.Close()
			var warnings string
			o := toolimport.Options{Preset: c.preset, MaxRequest: time.Minute, Warn: func(_, warning string) { warnings += warning }}
			section := string(must(api{
				server: server.URL, method: c.method, schemas: "Reply: {properties: {ok: {type: boolean}}}",
				operation: fmt.Sprintf("responses: {%d: {%s}}, %s", c.status, c.response, c.parameters),
			}.convert(t, o)))
			if !strings.Contains(warnings, c.warning) || c.warning == "" && warnings != "" {
				t.Fatalf("warnings %q, want %q", warnings, c.warning)
			}
			check := func(section string, want tools.Kind) {
				tool, _ := (&service{url: server.URL}).load(t, []byte(section))
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				got := tool.Adapter.Call(ctx, tools.Request{OperationID: "op-1", Body: []byte("{}"), Attempt: 1})
				if got.Kind != want || tool.Capabilities.ReadOnly != (c.method != "") {
					t.Errorf("%s, want %s with\n%s", got.Kind, want, section)
				}
			}
			check(section, c.printed)
			if c.chosen != "" {
				check(strings.Replace(section, "config:\n      method", "config:\n      answers: ["+offered.FindStringSubmatch(section)[1]+"]\n      method", 1), c.chosen)
			}
		})
	}
}

func TestOfferedPollLoadsOnceFilledIn(t *testing.T) {
	t.Parallel()
	s := newService(t)
	for _, response := range []string{"{}", "{headers: {Location: {}}}"} {
		section := string(must(api{server: s.url, operation: "responses: {202: " + response + "}"}.convert(t, toolimport.Options{})))
		offer := regexp.MustCompile(`  # (remote_id|poll):.*\n(  #.*\n)*`).FindString(section)
		offer = strings.NewReplacer("#", "   ", "url: CHANGE_ME", `url: "`+s.url+`/${remote_id}"`).Replace(offer)
		if tool, _ := s.load(t, []byte(strings.Replace(section, "      method:", offer+"      method:", 1))); !tool.Capabilities.Polls {
			t.Errorf("no poll in\n%s", section)
		}
	}
}

func TestMediaTypesFollowTheDocument(t *testing.T) {
	t.Parallel()
	const patch = "requestBody: {content: {application/json-patch+json: {schema: {type: object}}"
	for _, c := range []struct{ operation, want string }{
		{patch + ", application/merge-patch+json: {}}}", "content_type: application/merge-patch+json"},
		{patch + "}}", "body: {type: array"},
		{"responses: {200: {content: {application/vnd.api+json: {}}}, 400: {content: {application/json: {}}}}", "Accept, value: application/vnd.api+json"},
		{`responses: {200: {content: {'a/b+json; v="${key}"': {}, text/csv: {}}}}`, "Accept, value: text/csv"},
		{parameter(`name: accept, in: header, schema: {default: "a/b+json;version=2"}`), "Accept, value: a/b+json;version=2"},
		{parameter("name: a, in: query, allowReserved: true"), `"a" has allowReserved`},
	} {
		if section := must(api{operation: c.operation}.convert(t, toolimport.Options{})); !strings.Contains(string(section), c.want) {
			t.Errorf("no %q in\n%s", c.want, section)
		}
	}
}
