package mcptool

import (
	"context"
	"crypto/rand"
	"io"
	"net/http"
	"strings"
	"time"
)

// pingTimeout limits the delay that a busy server adds to a call.
const pingTimeout = 3 * time.Second

// getLive is like get, but replaces an HTTP session that the server has forgotten, as after a restart. It detects such
// a session with a ping. A tool call cannot serve as the test, because some servers respond with status 400, which
// would leave the call's outcome unknown.
func (s *shared) getLive(ctx context.Context, sl *slot, limit time.Duration) (*session, error) {
	for began := time.Now(); ; {
		it, err := s.get(ctx, sl)
		if err != nil || it.ID() == "" || it.refusesPings.Load() || !s.pingIsRefused(ctx, it, limit) {
			return it, err
		}
		if it.opened.After(began) { // the server cannot have forgotten a new session, so it must refuse all pings
			it.refusesPings.Store(true)
			return it, nil
		}
		s.drop(it)
	}
}

// pingIsRefused reports whether a ping in the session gets 400 or 404. It bypasses the SDK, which
// would end the session and its calls in flight after any unexpected response.
func (s *shared) pingIsRefused(ctx context.Context, it *session, limit time.Duration) bool {
	ctx, stop := context.WithTimeout(ctx, min(pingTimeout, limit))
	defer stop()
	ping := `{"jsonrpc":"2.0","id":"` + rand.Text() + `","method":"ping"}`
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.server.URL, strings.NewReader(ping))
	if err != nil {
		return false
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Accept", "application/json, text/event-stream")
	req.Header.Set("Mcp-Session-Id", it.ID())
	req.Header.Set("Mcp-Protocol-Version", it.InitializeResult().ProtocolVersion)
	resp, err := (&remote{server: s.server, known: s.known, client: s.client}).RoundTrip(req)
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	_, _ = io.Copy(io.Discard, resp.Body) // a server may log an error if the client leaves early
	return resp.StatusCode == http.StatusBadRequest || resp.StatusCode == http.StatusNotFound
}
