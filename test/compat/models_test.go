//go:build compat

package compat_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// models names the entries of modelsConfig.
var models = []string{"chat", "chat-stream", "responses", "anthropic"}

const modelsConfig = `
models:
  - {name: chat, model: chat, base_url: %[1]q, params: {temperature: 0.5}}
  - {name: chat-stream, model: chat-stream, base_url: %[1]q, stream: true}
  - {name: responses, model: responses, api: responses, base_url: %[1]q, params: {reasoning: {effort: high}}}
  - {name: anthropic, model: anthropic, api: anthropic, base_url: %[1]q, params: {thinking: {type: adaptive}}}
`

const describedTool = `
  - {name: orders.get, kind: http, description: "Get an <order>.", config: {url: "%[1]s", capabilities: {class: none}},
     input_schema: {type: object, properties: {task: {type: string, maxLength: 100}}, required: [task]}}
`

// newModelSite installs a release whose models all follow one script.
func newModelSite(t *testing.T, release *tree, script func(modeltest.Request) modeltest.Reply) (site, *modeltest.Server) {
	t.Helper()
	server := modeltest.Start(script)
	t.Cleanup(server.Close)
	return newSite(t, release, describedTool+fastTiming+fmt.Sprintf(modelsConfig, server.BaseURL)), server
}

// No test calls a real provider, so equal bytes are the evidence that providers still accept a request.
func TestFirstModelRequestKeepsItsBytes(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, 3, testFirstModelRequestKeepsItsBytes)
}

func testFirstModelRequestKeepsItsBytes(t *testing.T, release *tree) {
	s, server := newModelSite(t, release, func(modeltest.Request) modeltest.Reply { return modeltest.Reply{Text: "Done."} })
	const input = `{model: %s, system: Be brief., prompt: "Où est <order> \"7\" & 8?\n", tools: [orders.get, quick, ask_user],
		messages: [{role: user, content: Hello}, {role: assistant, content: Hello.}], images: [{media_type: image/png, data: iVBORw0KGgo=}]}`
	firstRequests := func(v version) map[string]string {
		defer stop(t, v.start(v.tree.worker())...)
		bodies := map[string]string{}
		for _, model := range models {
			task, earlier := protocol.TaskID(v.tree.name+"-"+model), len(server.Requests())
			v.create(task, "agent", fmt.Sprintf(input, model))
			outcome := v.awaitOutcome(task)
			requests := server.Requests()[earlier:]
			if len(requests) != 1 {
				t.Fatalf("task %s: %s after %d valid requests, want one", task, outcome, len(requests))
			}
			bodies[model] = string(requests[0].Body)
		}
		return bodies
	}
	before := firstRequests(s.old)
	s.new.migrate()
	for model, body := range firstRequests(s.new) {
		if body != before[model] {
			t.Errorf("the request to %s changed:\nrelease: %#q\nnow:     %#q", model, before[model], body)
		}
	}
}

// addModels gives an upgrade a model for each API, named after it. They all follow one script.
func (u *upgrade) addModels(script func(modeltest.Request) modeltest.Reply) *modeltest.Server {
	server := modeltest.Start(script)
	u.t.Cleanup(server.Close)
	for _, api := range []string{"chat", "responses", "anthropic"} {
		u.insertConfig(u.t, "\nmodels: [", fmt.Sprintf("{name: %[1]s, model: %[1]s, api: %[1]s, base_url: %[2]q}, ", api, server.BaseURL))
	}
	return server
}

// requestsOf returns the requests of the conversation with a prompt. It checks that each turn had one, and
// that each begins with the messages of the one before it.
func requestsOf(t *testing.T, server *modeltest.Server, prompt string, turns int) []modeltest.Request {
	t.Helper()
	requests := slices.DeleteFunc(server.Requests(), func(r modeltest.Request) bool { return r.Prompt() != prompt })
	if len(requests) != turns {
		t.Fatalf("conversation %s made %d valid requests for %d turns", prompt, len(requests), turns)
	}
	for i := 1; i < turns; i++ {
		earlier, later := requests[i-1].Messages, requests[i].Messages
		if diff := cmp.Diff(earlier, later[:min(len(earlier), len(later))]); diff != "" {
			t.Errorf("request %d of conversation %s changed its history (-earlier +now):\n%s", i+1, prompt, diff)
		}
	}
	return requests
}

// checkLastRequest checks that the messages of the last request have some texts, apart from the arguments of calls.
func checkLastRequest(t *testing.T, requests []modeltest.Request, texts ...string) {
	t.Helper()
	var told strings.Builder
	for _, m := range requests[len(requests)-1].Messages {
		fmt.Fprintln(&told, m.Reasoning, m.Content)
	}
	for _, text := range texts {
		if !strings.Contains(told.String(), text) {
			t.Errorf("the last request lacks %q:\n%s", text, &told)
		}
	}
}
