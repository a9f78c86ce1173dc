//go:build ci

package httptool_test

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/wiretest"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/toolstest"
)

// Every fault of the kit must have the same outcome behind a proxy tunnel, mutual TLS and an access
// token as it has on a direct connection.
func TestConformsWithProxyMutualTLSAndToken(t *testing.T) {
	t.Parallel()
	day := 24 * time.Hour
	for _, tt := range []struct {
		name, capabilities string
		dialect            toolstest.Dialect
	}{
		{"key", "{class: idempotency_key, retention: 24h, max_request: 30s}", toolstest.Dialect{Retention: day}},
		{"query", "{class: operation_query, settle: 6s, max_request: 30s}", toolstest.Dialect{Recognises: toolstest.NotAtAll}},
		{"none", "{class: none, max_request: 30s}", toolstest.Dialect{Recognises: toolstest.NotAtAll}},
	} {
		for _, http2 := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s http2 %t", tt.name, http2), func(t *testing.T) {
				t.Parallel()
				toolstest.Run(t, toolstest.Suite{Start: func(tb testing.TB) (toolstest.Remote, tools.Tool) {
					tb.Helper()
					remote := toolstest.NewHTTP(tb, tt.dialect)
					more := "capabilities: " + tt.capabilities
					if tt.name != "none" {
						more += "\nquery: {url: 'https://tool.example/effects'}"
					}
					return remote, behind(t, tb, remote, fmt.Sprintf("http2: %t\n%s", http2, more))
				}})
			})
		}
	}
}

// behind returns a tool that reaches remote as https://tool.example through a proxy, with a client
// certificate and a token.
func behind(t *testing.T, tb testing.TB, remote http.Handler, more string) tools.Tool {
	t.Helper()
	ca := wiretest.NewCA(tb)
	issuer := &tokenServer{life: 3600}
	front := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/token":
			issuer.ServeHTTP(w, r)
		case r.Header.Get("Authorization") != "Bearer "+tokenNo(1) || len(r.TLS.PeerCertificates) != 1:
			t.Errorf("called by nobody: %v", r.Header)
		default:
			remote.ServeHTTP(w, r)
		}
	}))
	front.TLS = ca.Server(tb, "tool.example")
	front.TLS.ClientAuth, front.TLS.ClientCAs = tls.RequireAndVerifyClientCert, ca.Pool
	front.EnableHTTP2 = true
	front.StartTLS()
	tb.Cleanup(front.Close)
	proxy := wiretest.NewProxy(tb, wiretest.Manners{Hosts: map[string]string{"tool.example:443": front.Listener.Addr().String()}})
	us := ca.Issue(tb, "us", time.Now().Add(time.Hour))
	return tool(t, fmt.Sprintf(`
url: https://tool.example/effects
key: {header: Idempotency-Key}
remote_id: /id
proxy: {url: %s}
tls: {ca_file: %s, cert_file: %s, key_file: %s}
auth: {oauth2: {token_url: "https://tool.example/token", client_id: c, client_secret_file: %s}}
%s`, proxy.URL, wiretest.File(tb, "ca", ca.PEM), wiretest.File(tb, "cert", us.Cert), wiretest.File(tb, "key", us.Key),
		wiretest.File(tb, "secret", []byte(clientSecret)), more))
}
