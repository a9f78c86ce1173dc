package wire

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/text/redact"
	"github.com/leasehold/leasehold/pkg/internal/rejection"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

const (
	maxErrorBytes = 1 << 20
	// statusOriginTimeout is Cloudflare's form of 504.
	statusOriginTimeout = 524
	// statusOverloaded is Anthropic's form of 503.
	statusOverloaded = 529
)

// Few servers have a code for these errors, so their messages are matched too.
var (
	contextFull = regexp.MustCompile(`(?i)context[_ ](length|window|size|limit)[_ ](has been |is |was )?exceed|exceed_context_size|` +
		`max(imum|_)? ?(context|model|prompt|sequence)[_ ]len|(exceed\w*|(greater|longer|larger) than) .{0,40}context[_ ](length|size|window|limit)|` +
		`(prompt|input) (is |was )?too (long|large)|(input|prompt) token count .{0,40}exceed|prompt exceeds max|reduce the length of the messages|` +
		`exceed\w* (the )?model('s)? token limit|input tokens exceed|too many (input )?tokens|range of input length|max_new_tokens. must be <=|` +
		`(?:^|\W)inputs. must have less than|request_too_large`)
	reasoningRejected = regexp.MustCompile(`(?i)encrypted[_ ]content|signature.{0,20}thinking|thinking.{0,30}(signature|cannot be modified)|` +
		`thought[_ ]?signature|redacted_thinking|without its required .{0,12}item|item with id .{0,100}not found|` +
		`(unsupported|unknown|unrecognized|unexpected|extra).{0,60}reasoning_(content|details)|` +
		`messages.{0,80}reasoning\w*.{0,40}(unsupported|not permitted|not allowed)`)
	// badGeneration matches the error of a server that cannot parse its own model's output.
	badGeneration = regexp.MustCompile(`(?i)tool_use_failed|output_parse_failed|json_validate_failed|error parsing tool call|` +
		`failed to parse (tool call|input at pos)`)
	// permanent errors have a status that invites a retry, but need an operator.
	permanent = regexp.MustCompile(`requires --jinja|image input is not supported|both json_schema and grammar`)
	// aboutImages matches the message with which a local server without image support answers an image, under status 500.
	aboutImages = regexp.MustCompile(`(?i)image|multi-?modal`)
	// aboveRate matches the error for a single request that is larger than the limit of tokens per minute, so waiting does not
	// help.
	aboveRate = regexp.MustCompile(`(?i)request too large`)
	// throttled matches the message of a rate limit, which a gateway may send with a status other than 429. Such a message can
	// say "too many tokens", so classify uses this pattern to avoid mistaking it for a full context window.
	throttled = regexp.MustCompile(`(?i)rate.?limit|please wait|per (min|hour|day)`)
)

// Reported is an error that a server has sent under the status 200.
type Reported struct {
	// Body is the error object, or an object that has it under "error".
	Body []byte
	// Midway is set if the model had begun its output.
	Midway bool
}

func (*Reported) Error() string { return "the server reported an error" }

// statusError classifies a response other than 200.
func (c *call) statusError(body []byte) *agent.ModelError {
	status := c.resp.StatusCode
	e := c.classify(status, readProblem(body), c.resp.Status)
	switch source := cmp.Or(c.endpoint.cfg.APIKeyEnv, c.endpoint.cfg.APIKeyFile); {
	case status == http.StatusUnauthorized && source != "":
		e.Message, e.Brief = "the server rejected the API key in "+source+": "+e.Message, ""
	case status == http.StatusUnauthorized && len(c.secrets) == 0:
		e.Message, e.Brief = "the server requires an API key; set api_key_file: "+e.Message, ""
	case e.Kind == agent.Rejected && (status == http.StatusNotFound || status < http.StatusBadRequest):
		const advice = "; check base_url and model"
		e.Message, e.Brief = e.Message+advice, e.Brief+advice
	}
	return e
}

func (c *call) reportedError(r *Reported) *agent.ModelError {
	p := readProblem(r.Body)
	e := c.classify(p.status(), p, "an error")
	if r.Midway && e.Kind == agent.Unavailable {
		e.Kind = agent.Lost // the output so far is paid for, and must count toward the limits
	}
	return e
}

// classify turns a server's error into a ModelError, whose Kind decides how the agent retries. status is 0 if the error has no
// HTTP status.
func (c *call) classify(status int, p problem, what string) *agent.ModelError {
	e := &agent.ModelError{Kind: agent.Rejected, RetryAfter: rejection.RetryAfter(c.resp.Header, time.Now())}
	if c.exchange != nil {
		c.exchange.ErrorCode = c.redact(p.Code)
	}
	text := p.Code + " " + p.Type + " " + p.Message
	switch {
	// OpenAI says not to continue a conversation that it has stopped with this code, whatever the status.
	case strings.Contains(p.Code+p.Type, "misalignment_policy_violation"):
		e.Kind = agent.SafetyStop
	case status == http.StatusUnauthorized, status == http.StatusPaymentRequired:
		e.Account = true
	case status == http.StatusServiceUnavailable, status == statusOverloaded:
		e.Kind = agent.Unavailable
	case status == http.StatusTooManyRequests && aboveRate.MatchString(text):
		e.Kind = agent.ContextFull
	// An exhausted quota may come with status 429, but is not a rate limit. It is a problem of the account; see
	// ModelError.Account for how the agent treats it.
	case strings.Contains(p.Code+p.Type, "insufficient_quota"):
		e.Account = true
	case status == http.StatusTooManyRequests:
		e.Kind = agent.Unavailable
	case badGeneration.MatchString(text):
		e.Kind = agent.Lost
	case permanent.MatchString(text), status == http.StatusInternalServerError && aboutImages.MatchString(text):
	case status == http.StatusRequestEntityTooLarge, contextFull.MatchString(text) && !throttled.MatchString(text):
		e.Kind = agent.ContextFull
	case c.hasFields && reasoningRejected.MatchString(text):
		e.Kind = agent.ReasoningRejected
	// A 404 usually means a wrong address or model name. It is treated as an outage, and retried.
	case status == http.StatusNotFound:
		e.Account = true
	case status == 0, status == http.StatusGatewayTimeout, status == statusOriginTimeout:
		e.Kind = agent.Lost // the model may have finished behind the gateway
	case status == http.StatusRequestTimeout, status >= http.StatusInternalServerError:
		e.Kind = agent.Unavailable
	}
	if badGeneration.MatchString(text) {
		// The server's message may quote arguments that a data policy protects.
		p.Message = "the server could not parse the model's output"
	}
	response := strings.TrimSuffix(what+": "+p.Message, ": ")
	e.Message, e.Brief = c.redact(fmt.Sprintf("%s responded with %s", c.endpoint.URL, response)), c.redact(response)
	return e
}

// redact makes one line without credentials of a server's text.
func (c *call) redact(text string) string {
	if query := c.endpoint.query; query != "" { // a server may repeat the request's URL
		text = strings.ReplaceAll(text, "?"+query, "")
	}
	text = redact.Values(text, "[redacted]", c.secrets)
	return strings.Join(strings.Fields(strings.ToValidUTF8(text, "")), " ")
}

type problem struct{ Code, Type, Message string }

// readProblem reads an error object that is in a list, nested under "error", at the top level, or
// plain text.
func readProblem(body []byte) problem {
	var list []json.RawMessage
	if json.Unmarshal(body, &list) == nil && len(list) > 0 {
		body = list[0]
	}
	outer := Object(body)
	inner := Object(outer["error"])
	if inner == nil {
		inner = outer
	}
	p := problem{Text(inner["code"]), Text(inner["type"]), cmp.Or(Text(inner["message"]), Text(outer["error"]), Text(outer["detail"]), Text(body))}
	// OpenRouter has the provider's error here.
	if raw := Text(Object(inner["metadata"])["raw"]); raw != "" {
		cause := readProblem([]byte(raw))
		p.Type, p.Message = p.Type+" "+cause.Code+" "+cause.Type, p.Message+": "+cause.Message
	}
	return p
}

// status returns the HTTP status that an error stands for, or 0.
func (p problem) status() int {
	if code, err := strconv.Atoi(p.Code); err == nil && code >= 400 && code <= 599 {
		return code
	}
	for name := range strings.FieldsSeq(p.Code + " " + p.Type) {
		switch name {
		case "rate_limit_error", "rate_limit_exceeded", "too_many_requests":
			return http.StatusTooManyRequests
		case "overloaded_error", "server_is_overloaded":
			return http.StatusServiceUnavailable
		case "api_error", "server_error":
			return http.StatusInternalServerError
		case "invalid_request_error", "authentication_error", "permission_error", "billing_error", "not_found_error",
			// The codes with which a response of OpenAI's fails because of its request.
			"invalid_prompt", "bio_policy", "data_residency_mismatch", "invalid_image", "invalid_image_format", "invalid_base64_image",
			"invalid_image_url", "image_too_large", "image_too_small", "image_parse_error", "image_content_policy_violation",
			"invalid_image_mode", "image_file_too_large", "unsupported_image_media_type", "empty_image_file",
			"failed_to_download_image", "image_file_not_found":
			return http.StatusBadRequest
		}
	}
	return 0
}
