// Package modeltest is a scripted model server. One script serves chat completions, OpenAI's Responses
// API and Anthropic's Messages API, streamed or not.
//
// Like a real server, it rejects a conversation with invalid names, repeated ids, malformed arguments,
// unanswered calls or altered reasoning.
package modeltest

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
)

// Request is a received request, in the form of chat completions whatever its API.
type Request struct {
	// API is chat, responses or anthropic.
	API      string
	Stream   bool
	Model    string
	Messages []Message
	Tools    []Tool

	Body   []byte
	Header http.Header
	Query  string
}

// Tool is a tool of a request.
type Tool struct {
	Function Function `json:"function"`
}

// Message is a message of a request or a reply.
type Message struct {
	Role      string     `json:"role"`
	Content   string     `json:"content"`
	Reasoning string     `json:"reasoning_content,omitempty"`
	Calls     []ToolCall `json:"tool_calls,omitempty"`
	CallID    string     `json:"tool_call_id,omitempty"`
	// Images are URLs, with the scheme data: for inline ones.
	Images []string `json:"-"`
}

// ToolCall is a call in a message.
type ToolCall struct {
	ID       string   `json:"id"`
	Type     string   `json:"type"`
	Function Function `json:"function"`
}

// Function is the function of a tool or of a call.
type Function struct {
	Name        string          `json:"name"`
	Arguments   string          `json:"arguments"`
	Description string          `json:"description,omitempty"`
	Parameters  json.RawMessage `json:"parameters,omitempty"`
}

// Call returns a tool call with an empty id.
func Call(name, arguments string) ToolCall {
	return ToolCall{Type: "function", Function: Function{Name: name, Arguments: arguments}}
}

// Prompt returns the first user message.
func (r Request) Prompt() string {
	return r.Messages[slices.IndexFunc(r.Messages, func(m Message) bool { return m.Role == "user" })].Content
}

// Turn returns the number of the reply that is requested, from 1.
func (r Request) Turn() int {
	turn := 1
	for _, m := range r.Messages {
		if m.Role == "assistant" {
			turn++
		}
	}
	return turn
}

// Last returns the content of the last message.
func (r Request) Last() string { return r.Messages[len(r.Messages)-1].Content }

// Server serves a script on loopback.
type Server struct {
	*httptest.Server

	// BaseURL is the value of a model's base_url, for every API.
	BaseURL string
	// Lenient accepts what some frameworks send to OpenAI: the results of a reply's calls in any order, and arguments that are no JSON.
	Lenient atomic.Bool

	mu       sync.Mutex
	requests []Request
}

// api is a wire format.
type api struct {
	name, path string
	// read fills the request's messages and tools from its body.
	read   func(*Request) error
	body   func(Reply) string
	stream func(Reply, *stream)
}

// Start starts a server. The script may be called concurrently.
func Start(script func(Request) Reply) *Server {
	s := &Server{}
	mux := http.NewServeMux()
	for _, a := range []api{
		{"chat", "chat/completions", readChat, chatBody, streamChat},
		{"responses", "responses", readResponses, responsesBody, streamResponses},
		{"anthropic", "messages", readAnthropic, anthropicBody, streamAnthropic},
	} {
		mux.HandleFunc("POST /v1/"+a.path, func(w http.ResponseWriter, r *http.Request) {
			req, err := a.request(r, s.Lenient.Load())
			if err != nil {
				http.Error(w, fmt.Sprintf(`{"error":{"type":"invalid_request_error","message":%s}}`, quote(err.Error())), http.StatusBadRequest)
				return
			}
			s.mu.Lock()
			s.requests = append(s.requests, req)
			s.mu.Unlock()
			script(req).write(r.Context(), w, a, req)
		})
	}
	s.Server = httptest.NewServer(mux)
	s.BaseURL = s.URL + "/v1"
	return s
}

func (a api) request(r *http.Request, lenient bool) (Request, error) {
	body, _ := io.ReadAll(r.Body) // a truncated body fails to decode
	var common struct {
		Model    string
		Stream   bool
		Choice   json.RawMessage `json:"tool_choice"`
		Parallel json.RawMessage `json:"parallel_tool_calls"`
	}
	if err := json.Unmarshal(body, &common); err != nil {
		return Request{}, err
	}
	req := Request{API: a.name, Stream: common.Stream, Model: common.Model, Body: body, Header: r.Header, Query: r.URL.RawQuery}
	if err := a.read(&req); err != nil {
		return req, err
	}
	if len(req.Tools) == 0 && (common.Choice != nil || common.Parallel != nil) {
		return req, errors.New("tool_choice and parallel_tool_calls need tools")
	}
	return req, req.check(lenient)
}

// Requests returns the valid requests so far.
func (s *Server) Requests() []Request {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.requests)
}

var validName = regexp.MustCompile(`^[A-Za-z0-9_-]{1,64}$`)

func (r Request) check(lenient bool) error {
	for _, tool := range r.Tools {
		if !validName.MatchString(tool.Function.Name) {
			return fmt.Errorf("invalid function name %q", tool.Function.Name)
		}
	}
	var open []string
	seen := map[string]bool{"": true}
	for i, m := range r.Messages {
		switch at := slices.Index(open, m.CallID); {
		case m.Role == "tool" && (at == 0 || at > 0 && lenient):
			open = slices.Delete(open, at, at+1)
		case m.Role == "tool" || len(open) > 0:
			return fmt.Errorf("message %d does not answer the next call of %q", i, open)
		}
		for _, c := range m.Calls {
			if seen[c.ID] || !validName.MatchString(c.Function.Name) || !lenient && !json.Valid([]byte(c.Function.Arguments)) {
				return fmt.Errorf("message %d has the invalid call %+v", i, c)
			}
			seen[c.ID], open = true, append(open, c.ID)
		}
	}
	if len(open) > 0 {
		return fmt.Errorf("the calls %q have no result", open)
	}
	return nil
}
