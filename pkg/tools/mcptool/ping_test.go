package mcptool_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/mcptool"
)

func TestCallAfterARestartGetsANewSession(t *testing.T) {
	t.Parallel()
	for _, forgotten := range []int{http.StatusBadRequest, http.StatusNotFound} {
		var boots, sessions, effects atomic.Int64
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var m message
			_ = json.NewDecoder(r.Body).Decode(&m)
			switch session := fmt.Sprint("boot-", boots.Load()); {
			case m.Method == "initialize":
				sessions.Add(1)
				w.Header().Set("Mcp-Session-Id", session)
				answerJSON(w, initialized(m.ID))
			case r.Header.Get("Mcp-Session-Id") != session:
				http.Error(w, "unknown session", forgotten)
			case m.Method == "tools/call":
				effects.Add(1)
				answerJSON(w, result(m.ID, `{}`))
			case m.Method == "ping", m.Method == "tools/list":
				answerJSON(w, failure(m, -32601)) // this too shows that the session exists
			default:
				w.WriteHeader(http.StatusAccepted)
			}
		}))
		t.Cleanup(s.Close)
		a := tool(t, mcptool.Factory(), "server: {url: '"+s.URL+"'}")
		for range 2 {
			expect(t, a.Call(within(t), request()), tools.Succeeded)
			expect(t, a.Call(within(t), request()), tools.Succeeded)
			boots.Add(1)
		}
		if sessions.Load() != 2 || effects.Load() != 4 {
			t.Errorf("status %d: %d effects in %d sessions", forgotten, effects.Load(), sessions.Load())
		}
	}
}
