package httptool

import (
	"encoding/base64"
	"encoding/json"
	"mime"
	"net/http"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/leasehold/leasehold/pkg/tools/sendonce"
)

// document returns the response body if it is complete, valid JSON, and otherwise nil.
func document(x response) json.RawMessage {
	if _, err := x.payload.Bytes(); err != nil || !utf8.Valid(x.Body) || !json.Valid(x.Body) {
		return nil
	}
	return x.Body
}

func isJSON(h http.Header) bool {
	mediaType, _, err := mime.ParseMediaType(h.Get("Content-Type"))
	return err == nil && (mediaType == "application/json" || strings.HasSuffix(mediaType, "+json"))
}

// wrapped wraps a non-JSON body in a JSON object.
func wrapped(x response) json.RawMessage {
	switch {
	case len(x.Body) == 0:
		return nil
	case utf8.Valid(x.Body):
		return quoteObject("text", string(x.Body))
	}
	return quoteObject("base64", base64.StdEncoding.EncodeToString(x.Body))
}

func quoteObject(name, value string) json.RawMessage {
	return json.RawMessage(`{"` + name + `":` + string(quote(value)) + `}`)
}

// usualHeaders returns the response headers that are always stored as evidence. None of them
// carries a credential.
func usualHeaders() []string {
	return []string{
		"Content-Type", "Date", "Idempotent-Replayed", "Location", "Request-Id",
		"Retry-After", "Server", "X-Request-Id",
	}
}

// keptBody limits the body in the evidence, in bytes. The result is stored separately.
const keptBody = 4 << 10

// evidence is the record of an exchange that the ledger stores with its outcome.
type evidence struct {
	Method    string            `json:"method"`
	URL       string            `json:"url"`
	Sent      bool              `json:"sent"`
	Written   int64             `json:"written_bytes"`
	Error     string            `json:"error,omitempty"`
	Status    int               `json:"status,omitempty"`
	Protocol  string            `json:"protocol,omitempty"`
	Proxied   bool              `json:"proxied,omitempty"`
	Headers   map[string]string `json:"headers,omitempty"`
	Body      string            `json:"body,omitempty"`
	Length    int               `json:"body_bytes"`
	Cut       bool              `json:"body_cut,omitempty"`
	Oversized bool              `json:"oversized,omitempty"`
	Reused    bool              `json:"reused_connection"`
	Began     time.Time         `json:"began"`
	First     float64           `json:"first_byte_ms,omitempty"`
	Answered  float64           `json:"headers_ms,omitempty"`
	Took      float64           `json:"took_ms"`
}

func (a *adapter) answer(req sendonce.Request, x response) json.RawMessage {
	e := evidence{
		Method: req.Method, URL: a.known.Text(req.URL.Redacted()),
		Sent: x.Sent, Written: x.Written,
		Status: x.Status, Protocol: x.Protocol, Proxied: x.Proxied, Headers: keptHeaders(x.Header, a.evidence, a.known),
		Length: len(x.Body), Cut: x.Oversized || len(x.Body) > keptBody, Oversized: x.Oversized, Reused: x.Reused,
		Began: x.Began.UTC(), First: ms(x.FirstByte), Answered: ms(x.Headers), Took: ms(x.Took),
	}
	if x.Err != nil {
		e.Error = a.known.Line(x.Err.Error())
	}
	e.Body = printable(x.Body[:min(len(x.Body), keptBody)])
	raw, err := json.Marshal(e)
	if err != nil {
		return nil // unreachable: plain values always encode
	}
	return raw
}

func ms(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// printable converts bytes to valid text. It also replaces a rune that truncation has split.
func printable(b []byte) string {
	return strings.ReplaceAll(strings.ToValidUTF8(string(b), "\uFFFD"), "\x00", "\uFFFD")
}
