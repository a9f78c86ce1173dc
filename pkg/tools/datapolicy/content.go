package datapolicy

import (
	"encoding/json"
	"maps"
	"regexp"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
)

var textBlock = regexp.MustCompile(`^/content/\d+/text$`)

// liftText makes data rules apply to JSON inside an MCP text block. An MCP result is normally that JSON itself. If an
// image or another text follows, the result is {"content": [...]}, where the rules' pointers would match nothing. So if
// the JSON has a protected field, liftText moves its members to the top level of the result. If the JSON is not an
// object, or a member's name is already in use there, liftText masks the protected fields inside the text instead.
func liftText(result json.RawMessage, rules map[string]Action, known *secrets) json.RawMessage {
	var top map[string]json.RawMessage
	if len(rules) == 0 || json.Unmarshal(result, &top) != nil || len(top) != 1 || top["content"] == nil {
		return result
	}
	lifted, err := protocol.ReplaceEach(result, func(pointer string, value json.RawMessage) (json.RawMessage, error) {
		var text string
		if !textBlock.MatchString(pointer) || json.Unmarshal(value, &text) != nil {
			return nil, nil
		}
		for field, action := range rules {
			if action != ActionStore && protocol.PointersOverlap(field, pointer) {
				return nil, nil // that rule covers the whole text
			}
		}
		doc := json.RawMessage(strings.TrimPrefix(text, "\uFEFF"))
		masked := maskFields(doc, rules, known)
		if masked == nil {
			return nil, nil
		}
		var members map[string]json.RawMessage
		taken := json.Unmarshal(doc, &members) != nil
		for name := range members {
			taken = taken || top[name] != nil
		}
		if taken {
			return json.Marshal(string(masked))
		}
		maps.Copy(top, members)
		return json.RawMessage(`"(its members are beside content)"`), nil
	})
	if err == nil && len(top) > 1 {
		top["content"], _ = protocol.Lookup(lifted, "/content")
		lifted, err = json.Marshal(top)
	}
	if err != nil {
		return json.RawMessage(maskedValue)
	}
	return lifted
}

// maskFields returns doc without the values of its protected fields, or nil if it has none.
func maskFields(doc json.RawMessage, rules map[string]Action, known *secrets) (masked json.RawMessage) {
	for field, action := range rules {
		if action == ActionStore {
			continue
		}
		without, err := protocol.Replace(doc, field, func(value json.RawMessage) (json.RawMessage, error) {
			known.learn(value, action)
			return json.RawMessage(maskedValue), nil
		})
		if err == nil {
			doc, masked = without, without
		}
	}
	return masked
}
