package wire_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
	"github.com/leasehold/leasehold/pkg/workflow/agent/openai"
)

func refund(id, arguments string) modeltest.ToolCall {
	call := modeltest.Call("refund", arguments)
	call.ID = id
	return call
}

func twoRefunds() modeltest.Reply {
	return modeltest.Reply{
		Text: "Refunding both cards", Reasoning: "Two are due.", CachedTokens: 60, ReasoningTokens: 4,
		Calls: []modeltest.ToolCall{refund("c1", `{"card":"première"}`), refund("c2", `{"n":9007199254740993}`)},
	}
}

func TestReplyIsSentBackAsItCame(t *testing.T) {
	t.Parallel()
	eachAPI(t, func(t *testing.T, api string) {
		reply := twoRefunds()
		c := replying(t, api, reply)
		resp := c.ask()
		if want := (agent.Usage{InputTokens: 100, OutputTokens: 10, CachedTokens: 60, ReasoningTokens: 4}); resp.Usage != want || resp.Model != "scripted-1" {
			t.Errorf("%+v", resp)
		}
		if want := []string{"Refunding ", "both ", "cards"}; api != chat && !slices.Equal(c.pieces, want) {
			t.Errorf("streamed %q", c.pieces)
		}
		if inExtra := resp.Message.Extra["reasoning_content"] != nil; inExtra == (resp.Reasoning == reply.Reasoning) {
			t.Errorf("reasoning %q with the fields %s", resp.Reasoning, resp.Message.Extra)
		}
		stored, _ := json.Marshal([]agent.Fields{resp.Message.Extra, resp.Message.Calls[0].Extra})
		if strings.Contains(string(stored), "card") {
			t.Errorf("a second copy of the text or the arguments: %s", stored)
		}
		c.ask(answered(resp.Message)...)
		want := modeltest.Message{Role: "assistant", Content: reply.Text, Reasoning: reply.Reasoning, Calls: reply.Calls}
		if diff := cmp.Diff(want, c.last().Messages[1]); diff != "" {
			t.Error(diff)
		}
	})
}

func TestReplyThatTheAgentHasChangedIsSentBack(t *testing.T) {
	t.Parallel()
	eachAPI(t, func(t *testing.T, api string) {
		c := replying(t, api, twoRefunds())
		said := c.ask().Message
		said.Content, said.Calls = "[redacted]", said.Calls[1:]
		said.Calls[0].ID, said.Calls[0].Arguments = "t00001001", `{}`
		c.ask(answered(said)...)
		want := modeltest.Message{Role: "assistant", Content: "[redacted]", Reasoning: "Two are due.", Calls: []modeltest.ToolCall{refund("t00001001", `{}`)}}
		if diff := cmp.Diff(want, c.last().Messages[1]); diff != "" {
			t.Error(diff)
		}
	})
}

func TestHistoryFromElsewhereIsAccepted(t *testing.T) {
	t.Parallel()
	eachAPI(t, func(t *testing.T, api string) {
		c := replying(t, api, modeltest.Reply{Text: "Done"})
		foreign := fields(`{"leasehold.other":"foreign"}`)
		if api == responses || api == messages {
			foreign = fields(`{"reasoning_content":"foreign","leasehold.responses":"foreign","leasehold.anthropic":7}`)
		}
		id := "functions.refund:" + strings.Repeat("0", 64)
		c.ask(
			agent.Message{Role: agent.RoleSystem, Content: "Be brief."}, agent.Message{Role: agent.RoleAssistant, Content: "Welcome"}, user("One"), user("Two"),
			agent.Message{Role: agent.RoleAssistant, Content: "\n\n", Extra: foreign, Calls: []agent.ToolCall{{ID: id, Name: "refund", Arguments: "{}", Extra: foreign}}},
			agent.Message{Role: agent.RoleTool, CallID: id}, user("Three"),
		)
		var said []string
		for _, m := range c.last().Messages {
			said = append(said, strings.Fields(m.Content)...)
		}
		if text := strings.Join(said, " "); !strings.HasPrefix(text, "Be brief.") || !strings.HasSuffix(text, "Welcome One Two Three") ||
			strings.Contains(string(c.last().Body), "foreign") || api == responses && strings.Contains(string(c.last().Body), id) {
			t.Errorf("%s", c.last().Body)
		}
	})
}

func TestImagesOfPromptsAndResultsReachTheModel(t *testing.T) {
	t.Parallel()
	eachAPI(t, func(t *testing.T, api string) {
		c := replying(t, api, twoRefunds())
		conversation := answered(c.ask().Message)
		conversation[0].Images = []agent.Image{{URL: "https://example.com/a.png"}}
		conversation[2].Images = []agent.Image{{MediaType: "image/png", Data: "AAAA"}}
		c.ask(conversation...)
		got, holder := c.last().Messages, 2
		if api == chat || api == chatStream {
			holder = 4
		}
		if len(got) != max(holder+1, 4) || !slices.Equal(got[0].Images, []string{"https://example.com/a.png"}) ||
			!slices.Equal(got[holder].Images, []string{"data:image/png;base64,AAAA"}) || !strings.HasPrefix(got[2].Content, "ok") {
			t.Errorf("%+v", got)
		}
	})
}

func TestParamsAboutToolsNeedTools(t *testing.T) {
	t.Parallel()
	eachAPI(t, func(t *testing.T, api string) {
		params := fields(`{"tool_choice":"auto","parallel_tool_calls":false,"max_tool_calls":3,"max_tokens":7,"stream_options":null}`)
		c := setup(t, api, openai.Config{Params: params}, always(modeltest.Reply{Text: "Hi"}))
		c.ask()
		if body := string(c.last().Body); strings.Contains(body, "tool") || strings.Contains(body, "stream_options") {
			t.Errorf("without tools: %s", body)
		}
		if _, err := c.Complete(t.Context(), agent.Request{Messages: []agent.Message{user("Hello")}, Tools: []agent.Function{{Name: "refund"}}}); err != nil {
			t.Fatal(err)
		}
		expectJSON(t, c.last().Body, "/parallel_tool_calls", "false")
		expectJSON(t, c.last().Body, "/max_tokens", "7")
	})
}

func TestThinkTagsAreReasoning(t *testing.T) {
	t.Parallel()
	eachAPI(t, func(t *testing.T, api string) {
		for _, tt := range []struct{ text, answer, reasoning, streamed string }{
			{"\n<think>\nIt is easy.\n</think>\n\n{\"n\": 1}", `{"n": 1}`, "It is easy.", `{"n": 1}`},
			{"<think>It is cut o", "", "It is cut o", ""},
			{"Like this:\n</think>\nDone.", "Like this:\n</think>\nDone.", "", "Like this:\n</think>\nDone."},
			{"Write <think> and </think> around it", "Write <think> and </think> around it", "", "Write <think> and </think> around it"},
			{" <th", " <th", "", " <th"},
		} {
			c := replying(t, api, modeltest.Reply{Text: tt.text})
			resp := c.ask()
			if resp.Message.Content != tt.answer || resp.Reasoning != tt.reasoning || api != chat && strings.Join(c.pieces, "") != tt.streamed {
				t.Errorf("%q: answer %q, reasoning %q, streamed %q", tt.text, resp.Message.Content, resp.Reasoning, c.pieces)
			}
		}
	})
}

func TestThinkTagsMaySpanChunks(t *testing.T) {
	t.Parallel()
	var chunks []string
	for _, c := range " <think>private</think> Yes" {
		chunks = append(chunks, delta(`"content":"`+string(c)+`"`))
	}
	c := replying(t, chatStream, events(append(chunks, finish("stop"))...))
	c.ask()
	if strings.Join(c.pieces, "") != "Yes" {
		t.Errorf("streamed %q", c.pieces)
	}
}

func TestTextArrivesBeforeTheReplyEnds(t *testing.T) {
	t.Parallel()
	for _, api := range []string{chatStream, responses, messages} {
		seen := make(chan struct{}, 2)
		c := replying(t, api, modeltest.Reply{Text: "One two", Pause: seen})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		resp, err := c.Complete(ctx, agent.Request{Messages: []agent.Message{user("Hello")}, OnText: func(string) { seen <- struct{}{} }})
		cancel()
		if err != nil || resp.Message.Content != "One two" {
			t.Errorf("%s: %+v, %v", api, resp, err)
		}
	}
}

// recordStream returns the events with which the server streams a reply.
func recordStream(t *testing.T, api string, reply modeltest.Reply) []string {
	t.Helper()
	c := replying(t, api, reply)
	c.ask()
	path := map[string]string{chatStream: "/chat/completions", responses: "/responses", messages: "/messages"}[api]
	req, _ := http.NewRequest(http.MethodPost, c.BaseURL+path, bytes.NewReader(c.last().Body))
	req.Header = c.last().Header
	resp, err := c.Client().Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	return strings.SplitAfter(strings.TrimSpace(string(body)), "\n\n")
}

func TestStreamThatEndsEarlyIsLost(t *testing.T) {
	t.Parallel()
	// The number of events from the one that completes the reply.
	for api, tail := range map[string]int{chatStream: 3, responses: 1, messages: 1} {
		list := recordStream(t, api, twoRefunds())
		reply := twoRefunds()
		reply.Cut = true
		c := setup(t, api, openai.Config{}, func(modeltest.Request) modeltest.Reply { return reply })
		if _, err := c.try(); kindOf(err) != agent.Lost || len(c.pieces) != 2 {
			t.Errorf("%s, cut connection after %q: %v", api, c.pieces, err)
		}
		// The last event has no blank line after it.
		if _, err := replying(t, api, modeltest.Reply{Body: strings.Join(list, "")}).try(); err != nil {
			t.Errorf("%s, all events: %v", api, err)
		}
		for n := 1; n <= len(list)-tail; n++ {
			whole := strings.Join(list[:n], "")
			for _, body := range []string{whole, whole + "data: [DONE]\n\n", whole + list[n][:len(list[n])/2]} {
				if _, err := replying(t, api, modeltest.Reply{Body: body}).try(); kindOf(err) != agent.Lost {
					t.Errorf("%s, %d of %d events: %v", api, n, len(list), err)
				}
			}
		}
	}
}

func TestStreamSkipsPlainTextOnlyInKeepAliveEvents(t *testing.T) {
	t.Parallel()
	const ping = "event: ping\ndata: 2026-01-02 03:04:05.678\n\n"
	for _, api := range []string{chatStream, responses, messages} {
		list := recordStream(t, api, twoRefunds())
		for _, event := range []string{ping, "event: keep-alive\ndata: 1767323045\n\n", "event: heartbeat\ndata: ok\n\n"} {
			resp, err := replying(t, api, modeltest.Reply{Body: event + strings.Join(list, event)}).try()
			if err != nil || len(resp.Message.Calls) != 2 {
				t.Errorf("%s, %q: %+v, %v", api, event, resp, err)
			}
		}
		rest := strings.Join(list[1:], "")
		for name, ending := range map[string]string{
			"no end":          "",
			"unnamed event":   "data: upstream failed\n\n" + rest,
			"error event":     "event: error\ndata: upstream failed\n\n" + rest,
			"unknown event":   "event: abort\ndata: upstream failed\n\n" + rest,
			"ping in a chunk": "data: {\"choi\n" + ping + rest,
		} {
			if _, err := replying(t, api, modeltest.Reply{Body: list[0] + ping + ending}).try(); kindOf(err) != agent.Lost {
				t.Errorf("%s, %s: %v", api, name, err)
			}
		}
	}
}

func TestEndlessReplyIsLost(t *testing.T) {
	t.Parallel()
	body := `{"choices":[{"finish_reason":"stop","message":{"content":"` + strings.Repeat("x", 16<<20) + `"}}]}`
	stream := strings.Repeat(":"+strings.Repeat("x", 1<<16)+"\n", 1<<10) + events(finish("stop")).Body
	for _, body := range []string{body, stream} {
		if _, err := replying(t, chatStream, modeltest.Reply{Body: body}).try(); kindOf(err) != agent.Lost {
			t.Errorf("%d bytes: %v", len(body), err)
		}
	}
}

func TestQueryAndHeadersAreSentButNotShown(t *testing.T) {
	t.Parallel()
	eachAPI(t, func(t *testing.T, api string) {
		c := setup(t, api, openai.Config{
			BaseURL: "/?api-version=1&tenant=s3cr3t", APIKeyFile: secretFile(t, "s3cr3t-key"), Headers: map[string]string{"X-Team": "blue"},
			HeaderFiles: map[string]string{"api-key": secretFile(t, "Basic s3cr3t-azure\n")},
		}, always(modeltest.Reply{Status: 403, Body: "denied s3cr3t-key and s3cr3t-azure at /v1?api-version=1&tenant=s3cr3t"}))
		_, denied := c.try()
		r := c.last()
		key := r.Header.Get("Authorization") == "Bearer s3cr3t-key"
		if api == messages {
			key = r.Header.Get("X-Api-Key") == "s3cr3t-key"
		}
		if !key || r.Query != "api-version=1&tenant=s3cr3t" || r.Header.Get("X-Team") != "blue" || r.Header.Get("Api-Key") != "Basic s3cr3t-azure" {
			t.Errorf("query %s, headers %v", r.Query, r.Header)
		}
		c.Close()
		_, refused := c.try()
		if kindOf(denied) != agent.Rejected || kindOf(refused) == agent.Rejected || strings.Contains(denied.Error()+refused.Error(), "s3cr3t") {
			t.Errorf("%v\n%v", denied, refused)
		}
	})
}

func TestEnvironmentIsIgnored(t *testing.T) { //nolint:paralleltest // sets the environment
	for _, name := range []string{"OPENAI_API_KEY", "OPENAI_ORG_ID", "ANTHROPIC_API_KEY", "ANTHROPIC_AUTH_TOKEN"} {
		t.Setenv(name, "from-environment")
	}
	for _, api := range []string{chatStream, responses, messages} {
		c := replying(t, api, modeltest.Reply{Text: "Hi"})
		c.ask()
		if strings.Contains(fmt.Sprint(c.last().Header), "from-environment") {
			t.Errorf("%s: %v", api, c.last().Header)
		}
	}
}
