package wire_test

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/pkg/workflow/agent/anthropic"
	"github.com/leasehold/leasehold/pkg/workflow/agent/openai"
)

// The ways to call a model.
const chat, chatStream, responses, messages = "chat", "chat stream", "responses", "anthropic"

// client is a model with its scripted server.
type client struct {
	agent.Model
	*modeltest.Server

	t *testing.T
	// pieces is the text that the last call has streamed.
	pieces []string
}

// setup takes the settings in cfg for any API. Its BaseURL is appended to the server's.
func setup(t *testing.T, api string, cfg openai.Config, script func(modeltest.Request) modeltest.Reply) *client {
	t.Helper()
	c := &client{Server: modeltest.Start(script), t: t}
	t.Cleanup(c.Close)
	cfg.BaseURL = c.BaseURL + cfg.BaseURL
	c.Model = newModel(t, api, cfg)
	return c
}

func newModel(t *testing.T, api string, cfg openai.Config) (model agent.Model) {
	t.Helper()
	cfg.Model, cfg.Stream, cfg.Responses = "small", api == chatStream, api == responses
	var err error
	if api == messages {
		model, err = anthropic.New(anthropic.Config{
			BaseURL: cfg.BaseURL, Model: cfg.Model, APIKeyFile: cfg.APIKeyFile, Params: cfg.Params, Headers: cfg.Headers, HeaderFiles: cfg.HeaderFiles,
		})
	} else {
		model, err = openai.New(cfg)
	}
	if err != nil {
		t.Fatal(err)
	}
	return model
}

func replying(t *testing.T, api string, reply modeltest.Reply) *client {
	t.Helper()
	return setup(t, api, openai.Config{}, always(reply))
}

func always(reply modeltest.Reply) func(modeltest.Request) modeltest.Reply {
	return func(modeltest.Request) modeltest.Reply { return reply }
}

func eachAPI(t *testing.T, test func(t *testing.T, api string)) {
	t.Helper()
	for _, api := range []string{chat, chatStream, responses, messages} {
		t.Run(api, func(t *testing.T) {
			t.Parallel()
			test(t, api)
		})
	}
}

func user(text string) agent.Message { return agent.Message{Role: agent.RoleUser, Content: text} }

// answered returns a conversation with a reply and a result for each of its calls.
func answered(said agent.Message) []agent.Message {
	list := []agent.Message{user("Hello"), said}
	for _, call := range said.Calls {
		list = append(list, agent.Message{Role: agent.RoleTool, CallID: call.ID, Content: "ok"})
	}
	if len(said.Calls) == 0 {
		list = append(list, user("Go on"))
	}
	return list
}

// try sends a conversation, which defaults to a greeting.
func (c *client) try(conversation ...agent.Message) (agent.Response, error) {
	c.pieces = nil
	if conversation == nil {
		conversation = []agent.Message{user("Hello")}
	}
	return c.Complete(c.t.Context(), agent.Request{Messages: conversation, OnText: func(piece string) { c.pieces = append(c.pieces, piece) }})
}

func (c *client) ask(conversation ...agent.Message) agent.Response {
	c.t.Helper()
	resp, err := c.try(conversation...)
	if err != nil {
		c.t.Fatal(err)
	}
	return resp
}

func (c *client) last() modeltest.Request {
	list := c.Requests()
	return list[len(list)-1]
}

// expectJSON compares the value at a pointer of a document.
func expectJSON(t *testing.T, doc []byte, pointer, want string) {
	t.Helper()
	value, _ := protocol.Lookup(doc, pointer)
	got, _ := protocol.Canonical(value)
	if canonical, err := protocol.Canonical([]byte(want)); err != nil || string(got) != string(canonical) {
		t.Errorf("%s: %v\n got %s\nwant %s", pointer, err, got, canonical)
	}
}

// events returns a stream with the given data.
func events(data ...string) modeltest.Reply {
	var b strings.Builder
	for _, d := range data {
		b.WriteString("data: " + strings.ReplaceAll(d, "\n", "") + "\n\n")
	}
	return modeltest.Reply{Body: b.String()}
}

func delta(members string) string { return `{"choices":[{"delta":{` + members + `}}]}` }

func finish(reason string) string {
	return `{"choices":[{"delta":{},"finish_reason":"` + reason + `"}]}`
}

// kindOf classifies an error as the agent does.
func kindOf(err error) agent.ErrorKind {
	if e, ok := errors.AsType[*agent.ModelError](err); ok {
		return e.Kind
	} else if err != nil {
		return agent.Lost
	}
	return ""
}

func fields(object string) (f agent.Fields) {
	_ = json.Unmarshal([]byte(object), &f)
	return f
}

func secretFile(t *testing.T, content string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}
