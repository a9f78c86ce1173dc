package wire_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

func problem(message string) string { return fmt.Sprintf(`{"error":{"message":%q}}`, message) }

func TestErrorsHaveTheSameKindInEveryAPI(t *testing.T) {
	t.Parallel()
	eachAPI(t, func(t *testing.T, api string) {
		for _, tt := range []struct {
			status     int
			body, text string
			want       agent.ErrorKind
		}{
			{307, `moved`, "check base_url", agent.Rejected},
			{529, `{"type":"error","error":{"type":"overloaded_error","message":"Busy"}}`, "Busy", agent.Unavailable},
			{429, problem("Request too large: limit 10000 tokens per min, requested 12000"), "12000", agent.ContextFull},
			{429, problem("Too many images this minute"), "images", agent.Unavailable},
			{503, problem("image input is not supported at present"), "image", agent.Unavailable},
			{500, problem("this model lacks the data for image input"), "image", agent.Rejected},
			{429, problem("Too many tokens, please wait"), "wait", agent.Unavailable},
			{503, problem("Too many tokens, please wait"), "wait", agent.Unavailable},
			{500, problem("Cannot use both json_schema and grammar"), "grammar", agent.Rejected},
			{403, `{"error":{"code":"misalignment_policy_violation","type":"invalid_request_error","message":"Stopped"}}`, "Stopped", agent.SafetyStop},
			{502, `{"error":{"message":"Upstream","metadata":{"raw":"{\"error\":{\"code\":\"misalignment_policy_violation\"}}"}}}`, "Upstream", agent.SafetyStop},
			{400, problem("no tool is named misalignment_policy_violation"), "no tool", agent.Rejected},
			{524, `timeout`, "524", agent.Lost},
			{500, problem("tools param requires --jinja flag"), "jinja", agent.Rejected},
			{400, problem("max_tokens: 32000 > 8192, which is the maximum allowed number of output tokens"), "8192", agent.Rejected},
			{400, problem("Encrypted content is not supported with this model"), "Encrypted", agent.Rejected}, // nothing was sent back
			{400, `[{"error":{"code":400,"message":"Input token count of 9000 exceeds the maximum of 8000."}}]`, ": Input token", agent.ContextFull},
			{400, `{"error":{"message":"Upstream refused","metadata":{"raw":"{\"error\":{\"message\":\"prompt is too long\"}}"}}}`, "refused: prompt", agent.ContextFull},
			{400, `{"error":{"code":"tool_use_failed","message":"bad value s3cr3t","failed_generation":"s3cr3t"}}`, "could not parse", agent.Lost},
			{500, problem("error parsing tool call: raw='s3cr3t'"), "could not parse", agent.Lost},
			{200, `{"error":{"code":400,"message":"maximum context length is 8000 tokens"}}`, "8000", agent.ContextFull},
			{200, "\n \n" + `{"error":{"code":402,"message":"Out of credit"}}`, "credit", agent.Rejected},
			{200, `{"error":{"code":429,"message":"Slow down"}}`, "Slow", agent.Unavailable},
			{200, problem("Something new"), "new", agent.Lost},
			{200, `{}`, "", agent.Lost},
			{200, " \n", "", agent.Lost},
		} {
			c := replying(t, api, modeltest.Reply{Status: tt.status, Body: tt.body, Header: http.Header{"Location": {"/v1/messages"}}})
			_, err := c.try()
			if kindOf(err) != tt.want || len(c.Requests()) != 1 || !strings.Contains(err.Error(), tt.text) || strings.Contains(err.Error(), "s3cr3t") {
				t.Errorf("%d %s: %s after %d requests: %v", tt.status, tt.body, kindOf(err), len(c.Requests()), err)
			}
		}
	})
}

func TestFullContextIsRecognizedInManyWordings(t *testing.T) {
	t.Parallel()
	for _, message := range []string{
		"Input is too long for this model.", "The maximum prompt length is 8000 but you sent 9000.", "Please reduce the length of the messages.",
		"9000 tokens is greater than the context length", "prompt token count of 9000 exceeds the limit of 8000", "context window exceeds limit",
		"The request exceeded model token limit: 8000", "input length and `max_tokens` exceed context limit: 7000 + 2000 > 8000",
		"The input (9000 tokens) is longer than the model's context length", "Range of input length should be [1, 8000]",
		"`inputs` tokens + `max_new_tokens` must be <= 8000", "Context size has been exceeded.", "too many tokens: at most 8000",
	} {
		if _, err := replying(t, chat, modeltest.Reply{Status: 400, Body: problem(message)}).try(); kindOf(err) != agent.ContextFull {
			t.Errorf("%s: %v", kindOf(err), err)
		}
	}
}

func TestAlteredReasoningIsRejectedAsSuch(t *testing.T) {
	t.Parallel()
	for _, api := range []string{responses, messages} {
		c := replying(t, api, twoRefunds())
		said := c.ask().Message
		for name, value := range said.Extra {
			said.Extra[name] = []byte(strings.ReplaceAll(string(value), "Two", "[redacted]"))
		}
		if _, err := c.try(answered(said)...); kindOf(err) != agent.ReasoningRejected {
			t.Errorf("%s: %s: %v", api, kindOf(err), err)
		}
		said.Extra = nil
		c.ask(answered(said)...)
		if len(c.last().Messages[1].Calls) != 2 {
			t.Errorf("%s without reasoning: %s", api, c.last().Body)
		}
	}
}

func TestErrorEventIsFreeOnlyBeforeAnyOutput(t *testing.T) {
	t.Parallel()
	const (
		overloaded = `{"type":"error","error":{"type":"overloaded_error","message":"Busy"}}`
		block      = `{"type":"content_block_start","index":0,"content_block":{"type":"text","text":"Half"}}`
		text       = `{"type":"response.output_text.delta","delta":"Half"}`
		failed     = `{"type":"response.failed","response":{"status":"failed","error":{"code":"%s","message":"No"}}}`
	)
	for i, tt := range []struct {
		api    string
		events []string
		want   agent.ErrorKind
	}{
		{messages, []string{`{"type":"message_start","message":{}}`, overloaded}, agent.Unavailable},
		{messages, []string{block, overloaded, `{"type":"message_delta","delta":{"stop_reason":"end_turn"}}`, `{"type":"message_stop"}`}, agent.Lost},
		{messages, []string{block, `{"type":"message_stop"}`}, agent.Lost},
		{responses, []string{`{"type":"error","code":"context_length_exceeded","message":"No"}`}, agent.ContextFull},
		{responses, []string{fmt.Sprintf(failed, "rate_limit_exceeded")}, agent.Unavailable},
		{responses, []string{fmt.Sprintf(failed, "insufficient_quota")}, agent.Rejected},
		{responses, []string{text, fmt.Sprintf(failed, "server_error")}, agent.Lost},
		{responses, []string{fmt.Sprintf(failed, "vector_store_timeout")}, agent.Lost},
		{responses, []string{text, fmt.Sprintf(failed, "bio_policy")}, agent.Rejected},
		{responses, []string{fmt.Sprintf(failed, "failed_to_download_image")}, agent.Rejected},
		{responses, []string{fmt.Sprintf(failed, "image_too_large")}, agent.Rejected},
		{responses, []string{text, fmt.Sprintf(failed, "misalignment_policy_violation")}, agent.SafetyStop},
		{responses, []string{text, `{"type":"error","code":"misalignment_policy_violation","message":"No"}`}, agent.SafetyStop},
		{chatStream, []string{delta(`"content":"Half"`), `{"error":{"code":"misalignment_policy_violation"}}`}, agent.SafetyStop},
		{chatStream, []string{delta(`"role":"assistant","content":""`), `{"error":{"code":503}}`}, agent.Unavailable},
		{chatStream, []string{delta(`"content":"Half"`), `{"error":{"code":503}}`, finish("stop")}, agent.Lost},
		{chatStream, []string{delta(`"content":"Half"`), `{"choices":[{"finish_reason":"stop","error":{"code":502}}]}`}, agent.Lost},
		{chatStream, []string{delta(`"content":"Half"`), `{"choices":[{"delta":`, finish("stop")}, agent.Lost},
	} {
		if _, err := replying(t, tt.api, events(tt.events...)).try(); kindOf(err) != tt.want {
			t.Errorf("%d, %s: %s: %v", i, tt.api, kindOf(err), err)
		}
	}
}
