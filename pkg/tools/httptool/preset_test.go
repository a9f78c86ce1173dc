package httptool_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
)

func describe(t *testing.T, section string) (tools.Capabilities, error) {
	t.Helper()
	return httptool.Factory().Describe(decode(t, section))
}

func TestExplicitSettingsOverridePreset(t *testing.T) {
	t.Parallel()
	caps, err := describe(t, "preset: stripe\nurl: http://x/\nbody: a=1\ncapabilities: {max_request: 1m}")
	if err != nil {
		t.Fatal(err)
	}
	if caps.Class != tools.ClassIdempotencyKey || caps.Retention() != 24*time.Hour || !caps.RejectsMismatch {
		t.Errorf("the preset promises %+v", caps)
	}
	caps, err = describe(t, "preset: stripe\nurl: http://x/\nbody: a=1\ncapabilities: {max_request: 1m, retention: 2h, rejects_mismatch: false}")
	if err != nil {
		t.Fatal(err)
	}
	if caps.Retention() != 2*time.Hour || caps.RejectsMismatch {
		t.Errorf("the tool's own section is not heard: %+v", caps)
	}
	caps, err = describe(t, "preset: stripe\nurl: http://x/\nbody: a=1\ncapabilities: {class: none, max_request: 1m}")
	if err != nil {
		t.Fatal(err)
	}
	if caps.Class != tools.ClassNone || caps.RetentionMS != 0 || caps.RejectsMismatch {
		t.Errorf("promises of another class are left: %+v", caps)
	}

	r := serve(t, says(409, `{"errors":["amount"]}`))
	made := tool(t, "preset: ietf\nmethod: PATCH\nurl: "+r.URL+"/\nkey: {header: X-Key, format: uuid}\n"+
		"answers: [{status: [409], pointer: /errors, means: rejected}]\ncapabilities: {max_request: 1m}")
	mustBe(t, call(t, made, request(`{}`)), tools.Rejected)
	if got := r.seen()[0]; got.Method != http.MethodPatch || got.Header.Get("Idempotency-Key") != "" || len(got.Header.Get("X-Key")) != 36 {
		t.Errorf("arrived %s %v", got.Method, got.Header)
	}
}

func TestPresetRequestFormats(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name, config, body             string
		method, target, header, expect string
		sent                           string
	}{
		{
			name: "ietf", config: "preset: ietf\nurl: $/x", body: `{}`,
			method: "POST", target: "/x", header: "Idempotency-Key", expect: `"` + operation + `"`, sent: `{}`,
		},
		{
			name: "stripe", config: "preset: stripe\nurl: $/x\nbody: 'amount=${request/amount}'", body: `{"amount":12}`,
			method: "POST", target: "/x", header: "Content-Type", expect: "application/x-www-form-urlencoded", sent: "amount=12",
		},
		{
			name: "kubernetes", config: "preset: kubernetes\nurl: $/x",
			body: `{"a":"<&>","metadata":{"labels":{"n":"1"}},"n":9007199254740993}`, method: "POST", target: "/x",
			header: "If-None-Match", expect: "",
			sent: `{"a":"<&>","metadata":{"annotations":{"leasehold.dev/operation-id":"` + operation +
				`","leasehold.dev/request-digest":"DIGEST"},"labels":{"n":"1"},"name":"op-`,
		},
		{
			name: "s3", config: "preset: s3\nurl: $/x/${key}", body: `{"a":1}`,
			method: "PUT", target: "/x/", header: "If-None-Match", expect: "*", sent: `{"a":1}`,
		},
		{
			name: "s3, whose", config: "preset: s3\nurl: $/x/${key}", body: `{"a":1}`,
			method: "PUT", target: "/x/", header: "X-Amz-Meta-Operation-Id", expect: operation, sent: `{"a":1}`,
		},
		{
			name: "issue-tracker", config: "preset: issue-tracker\nurl: $/x", body: `{"body":"a \"b\"","title":"t"}`,
			method: "POST", target: "/x",
			sent: `{"title": "t", "body": "a \"b\"\n\n<!-- leasehold operation ` + operation + ` -->"}`,
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			r := serve(t, says(201, `{}`))
			made := tool(t, strings.ReplaceAll(tc.config, "$/", r.URL+"/")+"\ncapabilities: {max_request: 1m}")
			req := request(tc.body)
			mustBe(t, call(t, made, req), tools.Succeeded)
			got := r.seen()[0]
			sent := strings.ReplaceAll(got.Body, req.Digest, "DIGEST")
			if got.Method != tc.method || !strings.HasPrefix(got.Target, tc.target) || !strings.HasPrefix(sent, tc.sent) {
				t.Errorf("arrived %s %s\n%s", got.Method, got.Target, sent)
			}
			if tc.header != "" && got.Header.Get(tc.header) != tc.expect {
				t.Errorf("%s: %q", tc.header, got.Header.Get(tc.header))
			}
			if tc.name == "kubernetes" && !strings.HasSuffix(sent, `"},"n":9007199254740993}`) {
				t.Errorf("the rest of the request is not what it was: %s", sent)
			}
		})
	}
}

func TestPresetQueryOmitsCallPrecondition(t *testing.T) {
	t.Parallel()
	r := serve(t, says(404, ``))
	made := tool(t, "preset: s3\nurl: "+r.URL+"/x/${key}\ncapabilities: {max_request: 1m}")
	mustBe(t, ask(t, made, request(`{}`)), tools.Absent)
	// With If-None-Match, the store would return 304 for every existing object.
	if got := r.seen()[0]; got.Method != http.MethodHead || got.Header.Get("If-None-Match") != "" {
		t.Errorf("arrived %s %v", got.Method, got.Header)
	}
}

func TestPresetRejectsUnsafeSettings(t *testing.T) {
	t.Parallel()
	const most = "\ncapabilities: {max_request: 1m}"
	for _, tc := range []struct{ name, config, says string }{
		{"no such preset", "preset: strip\nurl: http://x/", `preset: "strip" is not one of stripe`},
		{"nobody knows how long", "preset: ietf\nurl: http://x/", "capabilities.max_request: is missing"},
		{"a form without a body", "preset: stripe\nurl: http://x/" + most, "body: is missing"},
		{"a store without a name", "preset: s3\nurl: http://x/" + most, "key: a tool of class"},
		{"another precondition", "preset: s3\nurl: http://x/${key}\nheaders: [{name: if-none-match, value: x}]" + most, "headers: if-none-match is set by marks[0]"},
		{"an issue without its mark", "preset: issue-tracker\nurl: http://x/\nbody: '{\"body\": ${request/a}}'" + most, "body: must hold the mark"},
		{"no place to ask", "preset: kubernetes\nurl: http://x/?a=b" + most, "query.url: is missing"},
		{"no body to mark", "preset: kubernetes\nmethod: GET\nurl: http://x/a" + most, "key.pointer: needs a body"},
		{
			"everybody's", "url: http://x/\nquery: {url: http://x/, owner: [{pointer: /a, is: x}]}\ncapabilities: {class: operation_query}",
			"query.owner: has neither ${operation_id} nor ${key}",
		},
		{
			"nowhere", "url: http://x/\nquery: {url: http://x/, owner: [{is: '${key}'}]}\ncapabilities: {class: operation_query}",
			"query.owner[0]: needs one of pointer and header",
		},
		{"a mark without a place", "url: http://x/\nmarks: [{value: x}]", "marks[0]: needs one of"},
		{"a prefix that is no name", "url: http://x/\nkey: {header: K, format: dns_label, prefix: '9'}", "key.prefix: must be"},
		{"a rule for everything", "url: http://x/\nanswers: [{contains: [''], means: rejected}]", "answers[0].contains: contains an empty string"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			_, err := describe(t, tc.config)
			if err == nil || !strings.Contains(err.Error(), tc.says) {
				t.Errorf("error %v, want %q", err, tc.says)
			}
		})
	}
}

func TestQueryFindsOwnEntryInList(t *testing.T) {
	t.Parallel()
	const config = "url: http://127.0.0.1:1/\nquery: {url: $, found: /items, owner: [{pointer: /text, contains: '[${operation_id}]'}]}\n" +
		"remote_id: /id\ncapabilities: {class: operation_query}"
	ours := `{"id":7,"text":"x [` + operation + `]"}`
	for _, tc := range []struct {
		name, body, link string
		want             tools.Kind
	}{
		{"among others", `{"items":[{"id":1},{"text":3},"x",` + ours + `,{"text":"[` + operation + `0]"}]}`, "", tools.Succeeded},
		{"none of them", `{"items":[{"id":1,"text":"[` + operation + `0]"}]}`, "", tools.Absent},
		{"empty", `{"items":[]}`, "", tools.Absent},
		{"no list at all", `{}`, "", tools.Unknown},
		{"twice", `{"items":[` + ours + `,` + ours + `]}`, "", tools.KeyConflict},
		{"there are more", `{"items":[{"id":1}]}`, `<http://x/?page=2>; rel="next", <http://x/?page=9>; rel="last"`, tools.Unknown},
		{"this is the last page", `{"items":[{"id":1}]}`, `<http://x/?page=1>; rel="prev"`, tools.Absent},
		{"one thing, ours", `{"items":` + ours + `}`, "", tools.Succeeded},
		{"one thing, another's", `{"items":{"id":1}}`, "", tools.KeyConflict},
		{"a word", `{"items":"` + operation + `"}`, "", tools.KeyConflict},
		{"a page", `<html>`, "", tools.Unknown},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			r := serve(t, says(200, tc.body, "Link", tc.link))
			o := ask(t, tool(t, strings.Replace(config, "$,", r.URL+"/,", 1)), request(`{}`))
			mustBe(t, o, tc.want)
			if tc.want == tools.Succeeded && (o.RemoteID != "7" || string(o.Result) != ours) {
				t.Errorf("remote id %q, result %s", o.RemoteID, o.Result)
			}
		})
	}
}

func TestPresetClassifiesProviderResponses(t *testing.T) {
	t.Parallel()
	const most = "\ncapabilities: {max_request: 1m}"
	const aws = "preset: aws\nurl: $/" + most
	for _, tc := range []struct {
		name, config string
		status       int
		body         string
		want         tools.Kind
	}{
		{"stripe: at work", "preset: stripe\nbody: a=1\nurl: $/" + most, 409, `{"error":{"code":"idempotency_key_in_use"}}`, tools.InProgress},
		{"stripe: refused", "preset: stripe\nbody: a=1\nurl: $/" + most, 402, `{"error":{"type":"card_error"}}`, tools.Rejected},
		{"stripe: a stored error", "preset: stripe\nbody: a=1\nurl: $/" + most, 500, `{"error":{"type":"api_error"}}`, tools.Unknown},
		{"ietf: at work", "preset: ietf\nurl: $/" + most, 409, ``, tools.InProgress},
		{"ietf: no key", "preset: ietf\nurl: $/" + most, 400, ``, tools.Rejected},
		{"aws: refused", aws, 400, `<Code>InvalidParameterValue</Code>`, tools.Rejected},
		{"aws: throttled", aws, 400, `{"__type":"ThrottlingException"}`, tools.NotExecuted},
		{"aws: an unknown key", aws, 400, `{"__type":"com.amazon.coral.service#UnrecognizedClientException"}`, tools.NotExecuted},
		{"aws: a wrong secret", aws, 400, `{"__type":"InvalidSignatureException"}`, tools.NotExecuted},
		{"aws: a missing permission", aws, 400, `{"__type":"AccessDeniedException"}`, tools.NotExecuted},
		{"aws: the credentials are too old", aws, 400, `<Code>ExpiredToken</Code>`, tools.NotExecuted},
		{"aws: it was made and is gone", aws, 400, `<Code>IdempotentInstanceTerminated</Code>`, tools.KeyConflict},
		{"aip-155: exists", "preset: aip-155\nurl: $/" + most, 409, `{"error":{"status":"ALREADY_EXISTS"}}`, tools.Unknown},
		{"kubernetes: exists", "preset: kubernetes\nurl: $/x" + most, 409, `{"reason":"AlreadyExists"}`, tools.Unknown},
		{"s3: exists", "preset: s3\nurl: $/${key}" + most, 412, `<Code>PreconditionFailed</Code>`, tools.Unknown},
		{"s3: a race was lost", "preset: s3\nurl: $/${key}" + most, 409, `<Code>ConditionalRequestConflict</Code>`, tools.NotExecuted},
		{"s3: another conflict", "preset: s3\nurl: $/${key}" + most, 409, `<Code>OperationAborted</Code>`, tools.Unknown},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			r := serve(t, says(tc.status, tc.body))
			mustBe(t, call(t, tool(t, strings.ReplaceAll(tc.config, "$/", r.URL+"/")), request(`{}`)), tc.want)
		})
	}
}
