package sending

import (
	"encoding/json"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Text replaces the bytes of s that a PostgreSQL text column rejects. One such byte in a remote id
// or error message would fail the write of the result and of its whole batch.
func Text(s string) string {
	return strings.ReplaceAll(strings.ToValidUTF8(s, "\uFFFD"), "\x00", "\uFFFD")
}

// document encodes raw for jsonb. Invalid JSON is stored as a JSON string, so that a success is
// still recorded if an adapter returns an HTML page as its result.
func document(raw json.RawMessage) json.RawMessage {
	if len(raw) == 0 {
		return nil
	}
	if storable, _, err := protocol.ToStorable(raw); err == nil {
		return storable
	}
	quoted, err := json.Marshal(Text(string(raw)))
	if err != nil {
		return nil
	}
	return quoted
}
