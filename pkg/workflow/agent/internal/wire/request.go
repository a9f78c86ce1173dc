package wire

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

// Empty stands for a message without content, which providers reject.
const Empty = "(empty)"

// Streaming returns the member that asks for a stream.
func Streaming() agent.Fields { return agent.Fields{"stream": json.RawMessage("true")} }

// Params returns the configured parameters to send with req. If req has no tools, as in a compaction, it omits parameters
// such as tool_choice, which providers would reject.
func Params(params agent.Fields, req agent.Request) agent.Fields {
	out := maps.Clone(params)
	// The clients set these unless they are configured, so null is the way to omit them.
	for _, name := range []string{"stream_options", "include", "cache_control"} {
		if string(params[name]) == "null" {
			delete(out, name)
		}
	}
	if len(req.Tools) == 0 {
		for _, name := range []string{"tool_choice", "parallel_tool_calls", "max_tool_calls", "tool_stream"} {
			delete(out, name)
		}
	}
	return out
}

// Schema returns the schema of a function's arguments, with the two members that providers require.
func Schema(f agent.Function) agent.Fields {
	schema := agent.Fields{"type": json.RawMessage(`"object"`), "properties": json.RawMessage(`{}`)}
	maps.Copy(schema, Object(f.Parameters))
	return schema
}

// Alternate merges consecutive user messages. If the assistant speaks first, it inserts a user message before that.
// Some servers and chat templates reject a conversation without these changes.
func Alternate(messages []agent.Message) (out []agent.Message) {
	for _, m := range messages {
		last := agent.RoleSystem
		if len(out) > 0 {
			last = out[len(out)-1].Role
		}
		if m.Role == agent.RoleUser && last == agent.RoleUser {
			merged := &out[len(out)-1]
			merged.Content, merged.Images = Paragraphs(merged.Content, m.Content), slices.Concat(merged.Images, m.Images)
			continue
		}
		if m.Role == agent.RoleAssistant && last == agent.RoleSystem {
			out = append(out, agent.Message{Role: agent.RoleUser, Content: "(start of the conversation)"})
		}
		out = append(out, m)
	}
	return out
}

// ShortID replaces the id of a call that another provider issued, if this one would reject it.
func ShortID(id string) string {
	sum := sha256.Sum256([]byte(id))
	return fmt.Sprintf("call_%x", sum[:12])
}
