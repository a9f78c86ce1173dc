package sendonce_test

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/wiretest"
	"github.com/leasehold/leasehold/pkg/tools/sendonce"
)

// With TLS 1.3, the client finishes its handshake before the server checks its certificate. The
// request is therefore sent and then dropped, which must not look like a lost response.
func TestRefusedClientCertificateIsUnprocessed(t *testing.T) {
	t.Parallel()
	ca, stranger := wiretest.NewCA(t), wiretest.NewCA(t)
	var seen atomic.Int32
	srv := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { seen.Add(1) }))
	srv.TLS = ca.Server(t, "tool.example")
	srv.TLS.ClientAuth, srv.TLS.ClientCAs = tls.RequireAndVerifyClientCert, ca.Pool
	srv.EnableHTTP2 = true
	srv.StartTLS()
	t.Cleanup(srv.Close)
	u := mustParse(t, srv.URL)

	for _, tt := range []struct {
		name string
		cert []tls.Certificate
	}{
		{"none", nil},
		{"expired", []tls.Certificate{ca.Issue(t, "us", time.Now().Add(-time.Minute)).TLS(t)}},
		{"of an unknown authority", []tls.Certificate{stranger.Issue(t, "us", time.Now().Add(time.Hour)).TLS(t)}},
	} {
		for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
			for _, http2 := range []bool{false, true} {
				config := &tls.Config{RootCAs: ca.Pool, Certificates: tt.cert, MinVersion: version, MaxVersion: version}
				if tt.cert != nil { // send it even though the server asks for another CA
					config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &tt.cert[0], nil }
				}
				c := client(t, sendonce.Options{HTTP2: http2, TLS: config})
				x := c.Do(within(t, limit), post(u, "{}"))
				// The standard HTTP/2 client does not always report the TLS alert.
				doubt := x.Sent && !x.Unprocessed && !http2
				if x.Err == nil || doubt {
					t.Errorf("%s, %s, HTTP/2 %t: sent %t, unprocessed %t, status %d, error %v",
						tt.name, tls.VersionName(version), http2, x.Sent, x.Unprocessed, x.Status, x.Err)
				}
			}
		}
	}
	if seen.Load() != 0 {
		t.Errorf("%d arrived", seen.Load())
	}
	good := ca.Issue(t, "us", time.Now().Add(time.Hour)).TLS(t)
	c := client(t, sendonce.Options{TLS: &tls.Config{RootCAs: ca.Pool, Certificates: []tls.Certificate{good}, MinVersion: tls.VersionTLS13}})
	mustSucceed(t, c.Do(within(t, limit), post(u, "{}")))
}
