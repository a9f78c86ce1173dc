package openai

import "github.com/leasehold/leasehold/pkg/workflow/agent"

// usage has the members of both APIs, and those that compatible servers use in their place.
type usage struct {
	Prompt     int `json:"prompt_tokens"`
	Input      int `json:"input_tokens"`
	Completion int `json:"completion_tokens"`
	Output     int `json:"output_tokens"`
	Total      int `json:"total_tokens"`

	PromptDetails     usageDetails `json:"prompt_tokens_details"`
	InputDetails      usageDetails `json:"input_tokens_details"`
	CompletionDetails usageDetails `json:"completion_tokens_details"`
	OutputDetails     usageDetails `json:"output_tokens_details"`

	usageDetails
	CacheHit  int `json:"prompt_cache_hit_tokens"`
	CacheRead int `json:"cache_read_input_tokens"`
}

type usageDetails struct {
	Cached    int `json:"cached_tokens"`
	Reasoning int `json:"reasoning_tokens"`
}

func (u usage) tokens() agent.Usage {
	input, output := max(u.Prompt, u.Input, 0), max(u.Completion, u.Output, 0)
	if input == 0 {
		input = max(u.Total-output, 0)
	}
	// Gemini and xAI count reasoning in the total, but not in the output.
	hidden := max(u.Total-input-output, 0)
	reasoning := max(u.CompletionDetails.Reasoning, u.OutputDetails.Reasoning, u.Reasoning, hidden)
	return agent.Usage{
		// Some gateways count reasoning in neither the output nor the total, so the output is raised to at least the reasoning.
		InputTokens: input, OutputTokens: max(output+hidden, reasoning), ReasoningTokens: reasoning,
		CachedTokens: min(input, max(u.PromptDetails.Cached, u.InputDetails.Cached, u.Cached, u.CacheHit, u.CacheRead, 0)),
	}
}
