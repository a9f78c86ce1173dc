package agent

import (
	"encoding/json"
	"strings"

	"github.com/leasehold/leasehold/internal/tool/schemas"
)

// CheckSchema returns an error unless schema is a valid JSON Schema without external references.
func CheckSchema(schema json.RawMessage) error {
	_, err := schemas.Compile(schema)
	return err
}

// stripFence removes the Markdown code fence that models often put around JSON.
func stripFence(text string) string {
	text = strings.TrimSpace(text)
	if inner, ok := strings.CutPrefix(text, "```"); ok {
		return strings.TrimSpace(strings.TrimSuffix(strings.TrimPrefix(inner, "json"), "```"))
	}
	return text
}
