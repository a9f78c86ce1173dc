package httptool

import (
	"encoding/base64"
	"encoding/json"
	"mime"
	"net/http"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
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
	return []string{"Idempotent-Replayed", "Location", "Request-Id", "Retry-After", "X-Request-Id"}
}

// diagnosticHeaders returns the further headers that are stored unless the evidence is brief.
func diagnosticHeaders() []string { return []string{"Content-Type", "Date", "Server"} }

// keptBody limits the body in the evidence, in bytes. The result is stored separately.
const keptBody = 4 << 10

// evidence is the record of an exchange that the ledger stores with its outcome.
type evidence struct {
	*connectionEvidence
	*bodyEvidence

	Method  string            `json:"method"`
	URL     string            `json:"url"`
	Status  int               `json:"status,omitempty"`
	Proxied bool              `json:"proxied,omitempty"`
	Headers map[string]string `json:"headers,omitempty"`
	Took    float64           `json:"took_ms"`

	// Denied says that the response means 403, whatever its status.
	Denied bool `json:"denied,omitempty"`
	// AppError says that the body is {"error": text} from a Python app. Views show that text without the status.
	AppError bool `json:"app_error,omitempty"`
	// Traceback has a Python function's stack without the exception's message. The message may contain data, so it is
	// only in the body, where data rules apply.
	Traceback string `json:"traceback,omitempty"`
}

// connectionEvidence shows how far an exchange got.
type connectionEvidence struct {
	Sent     bool      `json:"sent"`
	Written  int64     `json:"written_bytes"`
	Error    string    `json:"error,omitempty"`
	Protocol string    `json:"protocol,omitempty"`
	Reused   bool      `json:"reused_connection"`
	Began    time.Time `json:"began"`
	First    float64   `json:"first_byte_ms,omitempty"`
	Answered float64   `json:"headers_ms,omitempty"`
}

type bodyEvidence struct {
	Body      string `json:"body,omitempty"`
	Length    int    `json:"body_bytes"`
	Cut       bool   `json:"body_cut,omitempty"`
	Oversized bool   `json:"oversized,omitempty"`
}

// answer returns all evidence of an exchange.
func (a *adapter) answer(req sendonce.Request, x response) json.RawMessage {
	e := a.summary(req, x, slices.Concat(a.evidence, diagnosticHeaders()))
	e.bodyEvidence = bodyOf(x)
	e.Denied = a.denies != nil && a.denies(x)
	e.AppError = a.isAppError(x)
	e.Traceback = x.traceback
	e.connectionEvidence = &connectionEvidence{
		Sent: x.Sent, Written: x.Written, Protocol: x.Protocol, Reused: x.Reused,
		Began: x.Began.UTC(), First: ms(x.FirstByte), Answered: ms(x.Headers),
	}
	if x.Err != nil {
		e.Error = a.known.Line(x.Err.Error())
	}
	return e.encode()
}

// briefAnswer returns the evidence of the plain success o. A body that is not the result stays,
// with its Content-Type.
func (a *adapter) briefAnswer(req sendonce.Request, x response, o tools.Outcome) json.RawMessage {
	if verdict.Repeats(o, x.Body) {
		return a.summary(req, x, a.evidence).encode()
	}
	e := a.summary(req, x, slices.Concat(a.evidence, []string{"Content-Type"}))
	e.bodyEvidence = bodyOf(x)
	return e.encode()
}

func (a *adapter) summary(req sendonce.Request, x response, headers []string) evidence {
	return evidence{
		Method: req.Method, URL: a.known.Text(req.URL.Redacted()), Status: x.Status, Proxied: x.Proxied,
		Headers: keptHeaders(x.Header, headers, a.known), Took: ms(x.Took),
	}
}

func bodyOf(x response) *bodyEvidence {
	return &bodyEvidence{
		Body:   printable(x.Body[:min(len(x.Body), keptBody)]),
		Length: len(x.Body), Cut: x.Oversized || len(x.Body) > keptBody, Oversized: x.Oversized,
	}
}

func (e evidence) encode() json.RawMessage {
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
