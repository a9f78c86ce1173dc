package openai

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"time"

	"github.com/leasehold/leasehold/pkg/internal/retryafter"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

// contextFull matches the code of OpenAI, the type of llama.cpp, and the messages of vLLM and others.
var contextFull = regexp.MustCompile(`(?i)context_length_exceeded|exceed_context_size|maximum (context|model) length|` +
	`exceeds? .{0,30}context (length|size|window)|prompt is too long`)

// statusError classifies a response other than 200.
func (m *Model) statusError(resp *http.Response, key string) *agent.ModelError {
	body, _ := io.ReadAll(resp.Body) // the status is enough
	_ = resp.Body.Close()
	p, status := readProblem(body, key), resp.StatusCode
	e := &agent.ModelError{Kind: agent.Rejected, Message: strings.TrimSuffix(fmt.Sprintf("%s responded with %s: %s", m.cfg.BaseURL, resp.Status, p.Message), ": ")}
	switch {
	case status == http.StatusUnauthorized && key == "":
		e.Message = "the server requires an API key; set api_key_file: " + e.Message
	case status == http.StatusUnauthorized:
		e.Message = "the server rejected the API key in " + m.cfg.APIKeyFile + ": " + e.Message
	case p.Code == "insufficient_quota": // a 429 that waiting does not cure
	case status == http.StatusRequestEntityTooLarge, status != http.StatusTooManyRequests && contextFull.MatchString(p.Code+" "+p.Type+" "+p.Message):
		e.Kind = agent.ContextFull
	case status == http.StatusGatewayTimeout:
		e.Kind = agent.Lost // the model may have finished behind the gateway
	case status == http.StatusRequestTimeout, status == http.StatusTooManyRequests, status >= http.StatusInternalServerError:
		e.Kind = agent.Unavailable
	case status == http.StatusNotFound, status < http.StatusBadRequest:
		e.Message += "; check base_url and model"
	}
	e.RetryAfter = retryafter.Read(resp.Header, time.Now())
	return e
}

type problem struct{ Code, Type, Message string }

// readProblem reads an error object that is nested under "error", at the top level, or plain text.
// Servers may repeat the key in the message.
func readProblem(body []byte, key string) problem {
	var outer, inner agent.Fields
	_ = json.Unmarshal(body, &outer)
	if json.Unmarshal(outer["error"], &inner) != nil {
		inner = outer
	}
	p := problem{text(inner["code"]), text(inner["type"]), cmp.Or(text(inner["message"]), text(outer["error"]), string(body))}
	if key != "" {
		p.Message = strings.ReplaceAll(p.Message, key, "[redacted]")
	}
	p.Message = strings.Join(strings.Fields(strings.ToValidUTF8(p.Message, "")), " ")
	return p
}
