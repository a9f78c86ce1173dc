//go:build release

package mcpendpoint_test

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
)

// gateway is a load balancer that sends tool calls to the replicas in turn.
type gateway struct {
	url   string
	calls atomic.Int64
	// refused is set once a replica has responded with 401.
	refused atomic.Bool
	// protocol is the version of the last tool call.
	protocol atomic.Pointer[string]
}

// fault handles the tool call with the number n, from 1.
type fault func(n int64, w http.ResponseWriter, r *http.Request, replica http.Handler)

func noFault(_ int64, w http.ResponseWriter, r *http.Request, replica http.Handler) {
	replica.ServeHTTP(w, r)
}

// deliver makes a request and discards the reply. It tries again if a busy database has not taken the call.
func deliver(r *http.Request, replica http.Handler) {
	body, _ := io.ReadAll(r.Body)
	for range 10 {
		r.Body = io.NopCloser(bytes.NewReader(body))
		discarded := httptest.NewRecorder()
		replica.ServeHTTP(discarded, r)
		if !strings.Contains(discarded.Body.String(), "unavailable") {
			return
		}
	}
}

// dropFirstReply closes the connection when the replica has replied.
func dropFirstReply(n int64, w http.ResponseWriter, r *http.Request, replica http.Handler) {
	if n == 1 {
		deliver(r, replica)
		panic(http.ErrAbortHandler)
	}
	replica.ServeHTTP(w, r)
}

func startGateway(t *testing.T, replicas []string, handle fault) *gateway {
	t.Helper()
	g := &gateway{}
	var proxies []http.Handler
	for _, replica := range replicas {
		target, err := url.Parse(replica)
		check(t, err)
		proxies = append(proxies, &httputil.ReverseProxy{
			Rewrite:   func(r *httputil.ProxyRequest) { r.SetURL(target) },
			Transport: &http.Transport{DisableKeepAlives: true},
			ModifyResponse: func(r *http.Response) error {
				g.refused.CompareAndSwap(false, r.StatusCode == http.StatusUnauthorized)
				return nil
			},
			ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
				http.Error(w, err.Error(), http.StatusBadGateway)
			},
		})
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		var message struct{ Method string }
		json.Unmarshal(body, &message)
		if message.Method != "tools/call" {
			proxies[0].ServeHTTP(w, r)
			return
		}
		g.protocol.Store(new(r.Header.Get("Mcp-Protocol-Version")))
		n := g.calls.Add(1)
		handle(n, w, r, proxies[int(n)%len(proxies)])
	}))
	t.Cleanup(server.Close)
	g.url = server.URL + "/mcp"
	return g
}
