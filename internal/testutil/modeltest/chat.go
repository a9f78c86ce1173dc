package modeltest

import (
	"encoding/json"
	"errors"
	"fmt"
)

func readChat(r *Request) error {
	var body struct {
		Messages []struct {
			Message
			Content content `json:"content"`
		}
		Tools   []Tool
		Options *struct{} `json:"stream_options"`
	}
	if err := json.Unmarshal(r.Body, &body); err != nil {
		return err
	}
	if body.Options != nil && !r.Stream {
		return errors.New("stream_options needs stream")
	}
	for i, m := range body.Messages {
		r.Messages = append(r.Messages, m.Content.addTo(m.Message))
		if m.Role != "user" && len(r.Messages[i].Images) > 0 {
			return fmt.Errorf("message %d has an image, but is not a user's", i)
		}
	}
	r.Tools = body.Tools
	return nil
}

func chatUsage(r Reply) string {
	return fmt.Sprintf(`"usage":{"prompt_tokens":%d,"completion_tokens":%d,"total_tokens":%d,"prompt_tokens_details":{"cached_tokens":%d},`+
		`"completion_tokens_details":{"reasoning_tokens":%d}}`, InputTokens, OutputTokens, InputTokens+OutputTokens, r.CachedTokens, r.ReasoningTokens)
}

func chatBody(r Reply) string {
	message, _ := json.Marshal(Message{Role: "assistant", Content: r.Text, Reasoning: r.Reasoning, Calls: r.Calls})
	return fmt.Sprintf(`{"id":"reply-1","object":"chat.completion","model":"scripted-1","choices":[{"index":0,"message":%s,"finish_reason":%q}],%s}`,
		message, r.ending("stop", "tool_calls", "length"), chatUsage(r))
}

func streamChat(r Reply, s *stream) {
	chunk := func(members string) {
		s.data(`{"id":"reply-1","object":"chat.completion.chunk","model":"scripted-1",` + members + `}`)
	}
	delta := func(members string) { chunk(`"choices":[{"index":0,"delta":{` + members + `},"finish_reason":null}]`) }
	delta(`"role":"assistant"`)
	if r.Reasoning != "" {
		for _, half := range halves(r.Reasoning) {
			delta(`"reasoning_content":` + half)
		}
	}
	s.words(r.Text, func(word string) { delta(`"content":` + word) })
	for i, c := range r.Calls {
		delta(fmt.Sprintf(`"tool_calls":[{"index":%d,"id":%s,"type":"function","function":{"name":%s,"arguments":""}}]`, i, quote(c.ID), quote(c.Function.Name)))
		for _, half := range halves(c.Function.Arguments) {
			delta(fmt.Sprintf(`"tool_calls":[{"index":%d,"function":{"arguments":%s}}]`, i, half))
		}
	}
	chunk(fmt.Sprintf(`"choices":[{"index":0,"delta":{},"finish_reason":%q}]`, r.ending("stop", "tool_calls", "length")))
	chunk(`"choices":[],` + chatUsage(r))
	s.data("[DONE]")
}
