// Package modeltest is a scripted chat completions server. Like a real one, it rejects a conversation
// with invalid names, repeated ids, malformed arguments or unanswered calls.
package modeltest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"sync"
)

// Request is a received request.
type Request struct {
	Model    string    `json:"model"`
	Messages []Message `json:"messages"`
	Tools    []struct {
		Function Function `json:"function"`
	} `json:"tools"`

	Body   []byte      `json:"-"`
	Header http.Header `json:"-"`
}

// Message is a message of a request or a reply.
type Message struct {
	Role      string     `json:"role"`
	Content   string     `json:"content"`
	Reasoning string     `json:"reasoning_content,omitempty"`
	Calls     []ToolCall `json:"tool_calls,omitempty"`
	CallID    string     `json:"tool_call_id,omitempty"`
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

// Reply is a script's response. If Body is set, it is sent in place of a completion.
type Reply struct {
	Text, Reasoning string
	Calls           []ToolCall

	Status int
	Header http.Header
	Body   string
}

// Calls returns a reply with tool calls.
func Calls(calls ...ToolCall) Reply { return Reply{Calls: calls} }

// Server serves a script on loopback.
type Server struct {
	*httptest.Server

	// BaseURL is the value of a model's base_url.
	BaseURL string

	mu       sync.Mutex
	requests []Request
}

// Start starts a server. The script may be called concurrently.
func Start(script func(Request) Reply) *Server {
	s := &Server{}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /v1/chat/completions", func(w http.ResponseWriter, r *http.Request) {
		req := Request{Header: r.Header}
		req.Body, _ = io.ReadAll(r.Body) // a truncated body fails to decode
		if err := json.Unmarshal(req.Body, &req); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		if err := req.check(); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		s.mu.Lock()
		s.requests = append(s.requests, req)
		s.mu.Unlock()
		script(req).write(w)
	})
	s.Server = httptest.NewServer(mux)
	s.BaseURL = s.URL + "/v1"
	return s
}

// Requests returns the valid requests so far.
func (s *Server) Requests() []Request {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.requests)
}

// The usage of every completion.
const InputTokens, OutputTokens = 100, 10

func (r Reply) write(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "application/json")
	maps.Copy(w.Header(), r.Header)
	w.WriteHeader(cmp.Or(r.Status, http.StatusOK))
	if r.Body == "" {
		finish := "stop"
		if len(r.Calls) > 0 {
			finish = "tool_calls"
		}
		message, _ := json.Marshal(Message{Role: "assistant", Content: r.Text, Reasoning: r.Reasoning, Calls: r.Calls})
		r.Body = fmt.Sprintf(`{"id":"reply-1","object":"chat.completion","model":"scripted-1","choices":[{"index":0,"message":%s,"finish_reason":%q}],`+
			`"usage":{"prompt_tokens":%d,"completion_tokens":%d}}`, message, finish, InputTokens, OutputTokens)
	}
	_, _ = io.WriteString(w, r.Body) // the worker may be gone
}

var validName = regexp.MustCompile(`^[A-Za-z0-9_-]{1,64}$`)

func (r Request) check() error {
	for _, tool := range r.Tools {
		if !validName.MatchString(tool.Function.Name) {
			return fmt.Errorf("invalid function name %q", tool.Function.Name)
		}
	}
	var open []string
	seen := map[string]bool{"": true}
	for i, m := range r.Messages {
		switch {
		case m.Role == "tool" && len(open) > 0 && m.CallID == open[0]:
			open = open[1:]
		case m.Role == "tool" || len(open) > 0:
			return fmt.Errorf("message %d does not answer the next call of %q", i, open)
		}
		for _, c := range m.Calls {
			if seen[c.ID] || !validName.MatchString(c.Function.Name) || !json.Valid([]byte(c.Function.Arguments)) {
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
