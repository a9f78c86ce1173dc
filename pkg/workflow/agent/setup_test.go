package agent_test

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// outcome is what a scripted model does for one request.
type outcome struct {
	resp agent.Response
	err  error
}

func says(text string) outcome {
	return outcome{resp: agent.Response{Message: agent.Message{Content: text}, Usage: agent.Usage{InputTokens: 100, OutputTokens: 10}}}
}

func calls(list ...agent.ToolCall) outcome {
	o := says("")
	o.resp.Message.Calls = list
	return o
}

func call(name, arguments string) agent.ToolCall {
	return agent.ToolCall{Name: name, Arguments: arguments}
}

func fails(kind agent.ErrorKind) outcome {
	return outcome{err: &agent.ModelError{Kind: kind, Message: "scripted " + string(kind)}}
}

// scene is an agent with a scripted model and the tool "pay.refund", which returns its request.
type scene struct {
	*workflowtest.Env

	t     *testing.T
	tools map[string]agent.Tool
	// script answers the requests in order, unless respond is set.
	script  []outcome
	respond func(agent.Request) outcome
	// minimal, if set, answers the minimal requests. Otherwise they succeed. They are not in requests.
	minimal func() outcome
	// recurs is a scripted rejection that the next request gets again, unrecorded, as a real one would.
	// That follows a minimal request, which moves it here from rejection.
	recurs, rejection error
	window            int
	// fallback is the optional model that "main" falls back on.
	fallback *scene
	requests []agent.Request
	// latest is the request in progress, or else the last one that was not rejected.
	latest agent.Request
}

func setup(t *testing.T, script ...outcome) *scene {
	t.Helper()
	s := &scene{Env: workflowtest.New(t), t: t, script: script, tools: map[string]agent.Tool{"pay.refund": {}}}
	workflowtest.Stub(s.Env, "pay.refund", func(request json.RawMessage) (json.RawMessage, error) { return request, nil })
	return s
}

func (s *scene) Info() agent.ModelInfo { return agent.ModelInfo{ContextTokens: s.window} }

func (s *scene) Complete(_ context.Context, req agent.Request) (agent.Response, error) {
	if strings.HasPrefix(req.Messages[0].Content, "Reply with an empty JSON") {
		o := outcome{resp: agent.Response{Message: agent.Message{Content: "{}"}}}
		s.recurs = s.rejection
		if s.minimal != nil {
			o = s.minimal()
		}
		return o.resp, o.err
	}
	recurs := s.recurs
	s.recurs = nil
	s.rejection = nil
	if recurs != nil {
		return agent.Response{}, recurs
	}
	s.requests = append(s.requests, req)
	previous := s.latest
	s.latest = req
	o := fails(agent.Rejected)
	if s.respond != nil {
		o = s.respond(req)
	} else if len(s.requests) <= len(s.script) {
		o = s.script[len(s.requests)-1]
	}
	if failure, ok := errors.AsType[*agent.ModelError](o.err); ok && (failure.Kind == agent.Rejected || failure.Kind == agent.ReasoningRejected) {
		if s.respond == nil {
			s.rejection = o.err
		}
		s.latest = previous
	}
	return o.resp, o.err
}

// try runs the agent. The input defaults to the tool "pay.refund".
func (s *scene) try(in agent.Input) (agent.Output, error) {
	s.t.Helper()
	in.Model = "main"
	if in.Tools == nil {
		in.Tools = []string{"pay.refund"}
	}
	if in.Messages == nil && !in.Conversation {
		in.Prompt = "Refund order 4711"
	}
	return workflowtest.Run(s.Env, agent.New(s.config()), in)
}

func (s *scene) config() agent.Config {
	cfg := agent.Config{Models: map[string]agent.Model{"main": s}, Tools: s.tools}
	if s.fallback != nil {
		cfg.Models["spare"], cfg.Fallbacks = s.fallback, map[string]string{"main": "spare", "spare": "main"}
	}
	return cfg
}

// said returns the latest request as lines of role and content.
func (s *scene) said() string {
	var lines []string
	for _, m := range s.latest.Messages {
		lines = append(lines, string(m.Role)+": "+m.Content)
	}
	return strings.Join(lines, "\n")
}

func (s *scene) run(in agent.Input) agent.Output {
	s.t.Helper()
	out, err := s.try(in)
	if err != nil {
		s.t.Fatal(err)
	}
	return out
}

// messages returns those of the latest request that have this role.
func (s *scene) messages(role agent.Role) []agent.Message {
	return slices.DeleteFunc(slices.Clone(s.latest.Messages), func(m agent.Message) bool { return m.Role != role })
}

// expectResults checks that each tool message of the latest request contains its text.
func (s *scene) expectResults(want ...string) {
	s.t.Helper()
	got := s.messages(agent.RoleTool)
	if !slices.EqualFunc(got, want, func(m agent.Message, text string) bool { return strings.Contains(m.Content, text) }) {
		s.t.Errorf("results:\n%+v\nwant %q", got, want)
	}
}

// signed gives a reply and its calls a provider's signature.
func signed(o outcome, signature string) outcome {
	o.resp.Message.Extra = agent.Fields{"signature": json.RawMessage(`"` + signature + `"`)}
	for i := range o.resp.Message.Calls {
		o.resp.Message.Calls[i].Extra = o.resp.Message.Extra
	}
	return o
}

// signatures lists those of a request.
func signatures(req agent.Request) string {
	var found []string
	for _, m := range req.Messages {
		for _, value := range m.Extra {
			found = append(found, string(value))
		}
		for _, c := range m.Calls {
			for _, value := range c.Extra {
				found = append(found, string(value))
			}
		}
	}
	return strings.ReplaceAll(strings.Join(found, " "), `"`, "")
}

// say sends the messages an hour apart. The last one ends the conversation.
func (s *scene) say(messages ...agent.UserMessage) {
	for i, m := range messages {
		m.End = i == len(messages)-1
		workflowtest.Send(s.Env, time.Duration(i+1)*time.Hour, agent.NextMessage, m)
	}
}

var icon = []agent.Image{{MediaType: "image/gif", Data: "QUJD"}}
