package callbacks_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/app/httpserver"
	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/internal/testutil/listenertest"
	"github.com/leasehold/leasehold/internal/tool/callbacks"
	"github.com/leasehold/leasehold/pkg/tools/callback"
)

// certificate writes httptest's certificate for 127.0.0.1 and its key to one file. It returns the
// path and a client configuration that trusts it.
func certificate(t *testing.T) (string, *tls.Config) {
	t.Helper()
	borrowed := httptest.NewTLSServer(nil)
	defer borrowed.Close()
	pair := borrowed.TLS.Certificates[0]
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "tls.pem")
	both := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pair.Certificate[0]}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
	if err := os.WriteFile(file, both, 0o600); err != nil {
		t.Fatal(err)
	}
	trusted := x509.NewCertPool()
	trusted.AddCert(borrowed.Certificate())
	return file, &tls.Config{RootCAs: trusted, ServerName: "127.0.0.1", MinVersion: tls.VersionTLS12}
}

// withoutStore returns a server for requests that never reach the store.
func withoutStore(t *testing.T, o callbacks.Options) *httpserver.Server {
	t.Helper()
	o.Address, o.Logger = "127.0.0.1:0", quiet()
	o.Tools = map[string]callbacks.Tool{tool: {Secrets: func() ([][]byte, error) { return [][]byte{secret()}, nil }, Window: time.Minute}}
	s, err := callbacks.Listen(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestSlowAndOversizedRequestsAreDisconnected(t *testing.T) {
	t.Parallel()
	file, trust := certificate(t)
	for name, o := range map[string]callbacks.Options{"in the clear": {}, "over TLS": {CertFile: file, KeyFile: file}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := withoutStore(t, o)
			listenertest.Hurry(s.HTTP)
			ledgertest.Run(t, s)
			l := listenertest.Listener{
				Address: s.Address(), Get: "/",
				Post:   callback.PathPrefix + "t/6b2f1c1e-7a35-4b0e-9d0a-1f2e3d4c5b6a/step/1",
				Header: http.Header{callback.HeaderTool: {tool}},
			}
			if o.CertFile != "" {
				l.TLS = trust
			}
			listenertest.CutsOff(t, l)
		})
	}
}

// The limit leaves file descriptors for the database. A waiting client is served as soon as a
// connection closes.
func TestConnectionsAreBounded(t *testing.T) {
	t.Parallel()
	s := withoutStore(t, callbacks.Options{})
	// On a busy machine the first silent connections would time out before the last is open.
	s.HTTP.ReadHeaderTimeout, s.HTTP.ReadTimeout = time.Minute, time.Minute
	ledgertest.Run(t, s)
	dial := func() net.Conn {
		conn, err := (&net.Dialer{Timeout: 10 * time.Second}).DialContext(t.Context(), "tcp", s.Address())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		return conn
	}
	var silent []net.Conn
	for range callbacks.MaxConns {
		silent = append(silent, dial())
	}
	late := dial()
	if _, err := io.WriteString(late, "GET / HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	first := make([]byte, 1)
	if err := late.SetReadDeadline(time.Now().Add(200 * time.Millisecond)); err != nil {
		t.Fatal(err)
	}
	if _, err := late.Read(first); err == nil {
		t.Errorf("%d connections are open, and one more was answered", callbacks.MaxConns)
	}
	for _, conn := range silent {
		_ = conn.Close()
	}
	if err := late.SetReadDeadline(time.Now().Add(10 * time.Second)); err != nil {
		t.Fatal(err)
	}
	if _, err := late.Read(first); err != nil {
		t.Errorf("all others are gone, and it is not answered: %v", err)
	}
}

func TestTLSNegotiatesOnlyHTTP1(t *testing.T) {
	t.Parallel()
	file, trust := certificate(t)
	s := withoutStore(t, callbacks.Options{CertFile: file, KeyFile: file})
	ledgertest.Run(t, s)
	trust.NextProtos = []string{"h2", "http/1.1"}
	conn, err := (&tls.Dialer{Config: trust}).DialContext(t.Context(), "tcp", s.Address())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if got := conn.(*tls.Conn).ConnectionState().NegotiatedProtocol; got != "http/1.1" {
		t.Errorf("it speaks %q", got)
	}
}
