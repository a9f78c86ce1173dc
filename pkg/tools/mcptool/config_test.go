package mcptool_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/mcptool"
)

func TestConfigErrorsNameTheKey(t *testing.T) {
	t.Parallel()
	const server = "server: {command: x}\n"
	for _, tc := range []struct{ name, config, want string }{
		{"no server", "tool: x", "server: needs command or url"},
		{"two servers", "server: {command: x, url: 'http://h/'}", "server: has both"},
		{"another scheme", "server: {url: 'ftp://h/'}", "server.url: must begin"},
		{"a password in the url", "server: {url: 'http://me:pw@h/'}", "server.url: must not hold a password"},
		{"arguments of a url", "server: {url: 'http://h/', args: [x]}", "server: args"},
		{"headers of a command", "server: {command: x, headers: [{name: A, value: b}]}", "server.headers:"},
		{"a header of the session", "server: {url: 'http://h/', headers: [{name: mcp-session-id, value: b}]}", "server.headers[0].name:"},
		{"auth of a command", "server: {command: x, auth: {bearer: {token_env: T}}}", "server: auth, tls and proxy"},
		{"auth without a secret", "server: {url: 'http://h/', auth: {bearer: {}}}", "server.auth.bearer:"},
		{"two credentials", "server: {url: 'http://h/', auth: {bearer: {token_env: T}}, headers: [{name: authorization, value: b}]}", "server.auth: conflicts"},
		{"tls without https", "server: {url: 'http://h/', tls: {ca_file: x}}", "server.tls:"},
		{"a proxy without a scheme", "server: {url: 'http://h/', proxy: {url: p}}", "server.proxy.url:"},
		{"two values", "server: {command: x, env: [{name: A, value: b, value_env: C}]}", "server.env[0]: needs exactly one"},
		{"no name", "server: {command: x, env: [{value: b}]}", "server.env[0].name:"},
		{"no room for an answer", "server: {command: x, max_answer: 0}", "server.max_answer:"},
		{"a broken pointer", server + "remote_id: id", "remote_id:"},
		{"one argument for two identities", server + "operation_id_argument: a\nrun_id_argument: a", "run_id_argument:"},
		{"a query without a tool", server + "query: {found: /x}\ncapabilities: {class: operation_query}", "query.tool:"},
		{"a query that is the effect", server + "tool: pay\nquery: {tool: pay}\ncapabilities: {class: operation_query}", "query.tool: is the tool itself"},
		{"an unknown placeholder", server + "query: {tool: q, arguments: {a: ['${x}']}}\ncapabilities: {class: operation_query}", "query.arguments.a:"},
		{"a list without a tool", server + "list: {operation_id: /op, whole: true}", "list.tool: is missing"},
		{"a list that is the effect", server + "tool: pay\nlist: {tool: pay, operation_id: /op, whole: true}", "list.tool: is the tool itself"},
		{"a list of no operation", server + "list: {tool: l, whole: true}", "list.operation_id: is missing"},
		{"a list without an end", server + "list: {tool: l, operation_id: /op}", "list.next: is missing"},
		{"a page without an argument", server + "list: {tool: l, operation_id: /op, next: {count: pages}}", "list.page_argument: is missing"},
		{"an argument without a page", server + "list: {tool: l, operation_id: /op, whole: true, page_argument: p}", "list.page_argument: requires list.next"},
		{"two values of an argument", server + "list: {tool: l, operation_id: /op, next: {token: /t}, page_argument: p, arguments: {p: 1}}", "list.page_argument: is one of"},
		{"an operation's placeholder", server + "list: {tool: l, operation_id: /op, whole: true, arguments: {a: '${operation_id}'}}", "list.arguments.a:"},
		{"a class without its query", server + "capabilities: {class: operation_query}", "capabilities:"},
		{"a name without a place", server + "query: {tool: q}\ncapabilities: {class: deterministic_id}", "operation_id_argument:"},
		{"a wait beyond the bound", server + "timeout: 2m\ncapabilities: {max_request: 90s}", "capabilities.max_request:"},
		{"no wait", server + "timeout: 0s", "timeout:"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			_, err := mcptool.Factory().Describe(decode(t, tc.config))
			if err == nil || !strings.Contains(err.Error(), tc.want) {
				t.Errorf("error %v does not name %q", err, tc.want)
			}
		})
	}
}

func TestDefaultClassIsNone(t *testing.T) {
	t.Parallel()
	caps, err := mcptool.Factory().Describe(decode(t, "server: {command: x, env: [{name: A, value_env: LEASEHOLD_TEST_NOT_SET}]}"))
	if err != nil || caps.Class != tools.ClassNone || caps.ReadOnly {
		t.Errorf("%+v, %v", caps, err)
	}
}

func TestDocsExamplesAreValid(t *testing.T) {
	t.Parallel()
	examples := doctest.Tools(t, doctest.Read(t, "../../../docs/reference/tools/mcp.md"), mcptool.Kind)
	for _, made := range examples {
		f, cfg := mcptool.Factory(), decode(t, made.Config)
		var err error
		if strings.HasSuffix(made.Name, ".*") {
			err = f.Pattern(cfg, "")
		}
		if err == nil {
			_, err = f.Describe(cfg)
		}
		if err != nil {
			t.Errorf("tool %s: %v", made.Name, err)
		}
	}
	if len(examples) < 2 {
		t.Errorf("found %d tools in the docs", len(examples))
	}
}
