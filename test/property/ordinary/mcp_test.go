//go:build suite

package ordinary_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"time"
)

const sessionHeader = "Mcp-Session-Id"

// serveMCP is a streamable HTTP server with sessions and one tool.
func (s *service) serveMCP(w http.ResponseWriter, r *http.Request) {
	var message struct {
		ID     json.RawMessage
		Method string
		Params struct{ Arguments struct{ Ref string } }
	}
	if err := json.NewDecoder(r.Body).Decode(&message); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	status := http.StatusOK
	if message.Method != "initialize" && !s.valid[r.Header.Get(sessionHeader)] {
		status = s.revokedStatus
	}
	result := `{}`
	switch message.Method {
	case "initialize":
		w.Header().Set(sessionHeader, s.issue())
		result = `{"protocolVersion": "2025-11-25", "capabilities": {"tools": {}}, "serverInfo": {"name": "records", "version": "1"}}`
	case "tools/list":
		result = `{"tools": [{"name": "create", "inputSchema": {"type": "object"}}]}`
	case "tools/call":
		s.log = append(s.log, request{ref: message.Params.Arguments.Ref, at: time.Now(), status: status, effect: status == http.StatusOK})
		result = `{"content": [{"type": "text", "text": "Created"}]}`
	}
	switch {
	case status != http.StatusOK:
		http.Error(w, http.StatusText(status)+": No valid session ID provided", status)
	case message.ID == nil:
		w.WriteHeader(http.StatusAccepted)
	default:
		respond(w, status, fmt.Sprintf(`{"jsonrpc": "2.0", "id": %s, "result": %s}`, message.ID, result))
	}
}
