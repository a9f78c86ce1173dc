package modeltest

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"
	"time"
)

// The usage of every reply.
const InputTokens, OutputTokens = 100, 10

// Reply is a script's response. If Body is set, it is sent in place of a reply.
type Reply struct {
	Text, Reasoning string
	Calls           []ToolCall
	// ID is appended to the item ids of calls in the Responses API. Some clients drop an item whose id they have seen.
	ID string
	// Truncated ends the reply at the output limit.
	Truncated bool
	// CachedTokens and ReasoningTokens are parts of [InputTokens] and [OutputTokens].
	CachedTokens, ReasoningTokens int
	// Latency is how long the model thinks before its first byte. A client that hangs up ends it.
	Latency time.Duration

	// A stream sends the text word by word. Its middle follows the first half of the words, rounded
	// up, and precedes the calls. There it waits until Pause is closed, if that is set, and then
	// breaks off if Cut is set. A reply that is not streamed does both before its first byte.
	Pause <-chan struct{}
	Cut   bool

	Status int
	Header http.Header
	Body   string
}

// Calls returns a reply with tool calls.
func Calls(calls ...ToolCall) Reply { return Reply{Calls: calls} }

func (r Reply) write(ctx context.Context, w http.ResponseWriter, a api, req Request) {
	select {
	case <-time.After(r.Latency):
	case <-ctx.Done():
	}
	middle := func() {
		if r.Pause != nil {
			select {
			case <-r.Pause:
			case <-ctx.Done():
				panic(http.ErrAbortHandler)
			}
		}
		if r.Cut {
			panic(http.ErrAbortHandler)
		}
	}
	if req.Stream && r.Body == "" && r.Status == 0 {
		w.Header().Set("Content-Type", "text/event-stream")
		maps.Copy(w.Header(), r.Header)
		a.stream(r, &stream{w, middle})
		return
	}
	middle()
	w.Header().Set("Content-Type", "application/json")
	maps.Copy(w.Header(), r.Header)
	w.WriteHeader(cmp.Or(r.Status, http.StatusOK))
	_, _ = io.WriteString(w, cmp.Or(r.Body, a.body(r))) // the worker may be gone
}

// ending picks an API's word for how the reply ends.
func (r Reply) ending(answer, calls, truncated string) string {
	switch {
	case r.Truncated:
		return truncated
	case len(r.Calls) > 0:
		return calls
	}
	return answer
}

// stream writes server-sent events.
type stream struct {
	w      http.ResponseWriter
	middle func()
}

func (s *stream) data(data string) {
	fmt.Fprintf(s.w, "data: %s\n\n", data)
	_ = http.NewResponseController(s.w).Flush() // the worker may be gone
}

// event sends an object with a type and the given members.
func (s *stream) event(name, members string) {
	fmt.Fprintf(s.w, "event: %s\n", name)
	s.data(fmt.Sprintf(`{"type":%q%s}`, name, strings.TrimSuffix(","+members, ",")))
}

// words calls send with each word of text as a JSON string, and reaches the stream's middle.
func (s *stream) words(text string, send func(quoted string)) {
	words := strings.SplitAfter(text, " ")
	for i, word := range words {
		if word != "" {
			send(quote(word))
		}
		if i == (len(words)-1)/2 {
			s.middle()
		}
	}
}

// halves returns two JSON strings that make up text.
func halves(text string) []string {
	runes := []rune(text)
	return []string{quote(string(runes[:len(runes)/2])), quote(string(runes[len(runes)/2:]))}
}

func quote(text string) string {
	quoted, _ := json.Marshal(text) // a string always encodes
	return string(quoted)
}

// sign stands for a provider's signature of its reasoning.
func sign(reasoning string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(reasoning))) }

// part is a piece of content in any of the APIs.
type part struct {
	Type, Text string
	ImageURL   json.RawMessage `json:"image_url"`
	Source     struct {
		URL, Data string
		MediaType string `json:"media_type"`
	}

	Thinking, Signature, ID, Name string
	Input                         json.RawMessage
	CallID                        string `json:"tool_use_id"`
	Content                       content
}

// content is a string or a list of parts.
type content []part

func (c *content) UnmarshalJSON(data []byte) error {
	var text string
	if json.Unmarshal(data, &text) == nil {
		*c = content{{Type: "text", Text: text}}
		return nil
	}
	return json.Unmarshal(data, (*[]part)(c))
}

// addTo adds the texts and images to a message.
func (c content) addTo(m Message) Message {
	for _, p := range c {
		m.Content += p.Text
		var image struct{ URL string }
		if json.Unmarshal(p.ImageURL, &image) != nil {
			_ = json.Unmarshal(p.ImageURL, &image.URL) // most parts have none
		}
		if p.Source.Data != "" {
			image.URL = "data:" + p.Source.MediaType + ";base64," + p.Source.Data
		}
		if url := cmp.Or(image.URL, p.Source.URL); url != "" {
			m.Images = append(m.Images, url)
		}
	}
	return m
}
