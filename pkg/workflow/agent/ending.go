package agent

import "strings"

// ending says whether a reply is complete.
type ending int

const (
	// broken is every ending that is not known to be one of the others.
	broken ending = iota
	complete
	// truncated replies have reached a token limit.
	truncated
	// filtered replies were refused by the model or its provider.
	filtered
)

// endingOf classifies a response. Compatible servers use their own finish reasons, and gateways pass
// on those of the provider.
func endingOf(resp Response) ending {
	switch strings.ToLower(resp.FinishReason) {
	case "", "stop", "eos", "eos_token", "stop_sequence", "end_turn", "complete", "completed":
		return complete
	case "tool_calls", "tool_call", "tool_use", "function_call":
		// If this reason comes without a call, the server has failed to parse the model's call, and the reply is broken.
		if len(resp.Message.Calls) > 0 {
			return complete
		}
	case "length", "model_length", "max_tokens", "model_context_window_exceeded":
		return truncated
	case "content_filter", "content_filtered", "refusal", "safety", "recitation", "prohibited_content", "sensitive", "guardrail_intervened":
		return filtered
	}
	return broken
}
