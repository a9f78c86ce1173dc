package httptool_test

import (
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
)

// A write that meets the server's idle close has an unknown outcome.
func TestIdleConnectionIsClosedSoonByDefault(t *testing.T) {
	t.Parallel()
	closed := make(chan struct{}, 1)
	s := httptest.NewUnstartedServer(says(http.StatusOK, `{}`))
	s.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateClosed {
			closed <- struct{}{}
		}
	}
	s.Start()
	t.Cleanup(s.Close)
	made := tool(t, "url: "+s.URL+"/\ncapabilities: {class: idempotency_key, retention: 1h}")
	mustBe(t, call(t, made, request(`{}`)), tools.Succeeded)
	select {
	case <-closed:
	case <-time.After(10 * time.Second):
		t.Error("the connection is still open")
	}
}

func TestClassNoneReusesOnlyConnectionsToALocalApp(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		host, settings string
		reuses         bool
	}{
		"an app on loopback":    {"127.0.0.1", "preset: python", true},
		"reuse is turned off":   {"127.0.0.1", "preset: python\nkeep_alive: 0s", false},
		"an app behind a name":  {"localhost", "preset: python", false},
		"another local service": {"127.0.0.1", "", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Close == c.reuses {
					t.Errorf("the request closes its connection: %v", r.Close)
				}
				w.Header().Set("Leasehold-Outcome", "succeeded")
				_, _ = w.Write([]byte(`{}`))
			}))
			t.Cleanup(s.Close)
			made := tool(t, "url: "+strings.Replace(s.URL, "127.0.0.1", c.host, 1)+"/tools/x\ncapabilities: {class: none}\n"+c.settings)
			mustBe(t, call(t, made, request(`{}`)), tools.Succeeded)
		})
	}
}
