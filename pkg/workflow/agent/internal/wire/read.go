package wire

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"

	"github.com/tmaxmax/go-sse"

	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

const (
	maxBodyBytes = 16 << 20
	// maxStreamBytes allows for 128,000 tokens in events of 500 bytes each.
	maxStreamBytes = 64 << 20
)

// Reader decodes one reply of an API. Any error other than a [*Reported] makes the reply count as lost.
type Reader interface {
	// Body reads a reply that is one JSON document. A server may send one although a stream was requested.
	Body(data []byte) (agent.Response, error)
	// Event reads the data of a server-sent event, and reports whether it was the last.
	Event(data []byte) (last bool, err error)
	// End returns the reply of a stream that has ended without a read error, or [ErrCutOff].
	End() (agent.Response, error)
}

// ErrCutOff means that a stream has ended before its reply.
var ErrCutOff = errors.New("the stream ended before the reply was complete")

// eventField matches the start of a stream. Some servers send one without a Content-Type.
var eventField = regexp.MustCompile(`^(data|event|id|retry)?:`)

func (c *call) read(r Reader) (agent.Response, error) {
	if c.resp.StatusCode != http.StatusOK {
		body, _ := io.ReadAll(io.LimitReader(c.resp.Body, maxErrorBytes)) // the status is enough
		return agent.Response{}, c.statusError(body)
	}
	resp, err := c.decode(r)
	if reported, ok := errors.AsType[*Reported](err); ok {
		return agent.Response{}, c.reportedError(reported)
	} else if err != nil {
		return agent.Response{}, fmt.Errorf("read the reply of %s: %w", c.endpoint.URL, err)
	}
	return resp, nil
}

func (c *call) decode(r Reader) (agent.Response, error) {
	body := bufio.NewReader(http.MaxBytesReader(nil, c.resp.Body, maxStreamBytes))
	start, err := peek(body)
	switch {
	case err != nil:
		return agent.Response{}, err
	case start[0] == '{' || start[0] == '[':
		data, err := io.ReadAll(http.MaxBytesReader(nil, io.NopCloser(body), maxBodyBytes))
		if err != nil {
			return agent.Response{}, err
		}
		if data[0] == '[' { // Google puts an error in a list
			return agent.Response{}, &Reported{Body: data}
		}
		return r.Body(data)
	case eventField.Match(start), strings.HasPrefix(c.resp.Header.Get("Content-Type"), "text/event-stream"):
		return readStream(body, r)
	}
	return agent.Response{}, &agent.ModelError{Kind: agent.Rejected, Message: c.endpoint.URL + " did not respond with JSON; check base_url"}
}

// peek returns the first bytes after the white space with which gateways keep a connection open.
func peek(body *bufio.Reader) ([]byte, error) {
	for {
		start, err := body.Peek(len("event:"))
		blank := len(start) - len(bytes.TrimLeft(start, " \t\r\n\ufeff"))
		if len(start) == 0 {
			return nil, err
		} else if blank == 0 {
			return start, nil
		}
		_, _ = body.Discard(blank) // they are buffered
	}
}

// keepAliveEvent matches the names of keep-alive events, which readStream skips if their data has no "{". Data with a
// brace may be a real chunk of the reply that arrived under a keep-alive name. Plain text under any other name is not
// skipped, because it may report a failure.
var keepAliveEvent = regexp.MustCompile(`(?i)^(ping|pong|heartbeat|keep[-_]?alive)$`)

func readStream(body io.Reader, r Reader) (agent.Response, error) {
	// The last event may lack its blank line. If it lacks more, it fails to decode.
	for event, err := range sse.Read(io.MultiReader(body, strings.NewReader("\n\n")), &sse.ReadConfig{MaxEventSize: maxStreamBytes}) {
		if err != nil {
			return agent.Response{}, fmt.Errorf("%w: %w", ErrCutOff, err)
		}
		data := bytes.TrimSpace([]byte(event.Data))
		if len(data) == 0 {
			continue
		}
		if string(data) == "[DONE]" {
			return r.End()
		}
		if keepAliveEvent.MatchString(event.Type) && !bytes.ContainsRune(data, '{') {
			continue
		}
		if last, err := r.Event(data); err != nil {
			return agent.Response{}, err
		} else if last {
			return r.End()
		}
	}
	return r.End()
}
