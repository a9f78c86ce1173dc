package httptool_test

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/wiretest"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
)

// mtlsServer is a server that requires a client certificate from its CA.
type mtlsServer struct {
	ca  *wiretest.CA
	URL string

	mu    sync.Mutex // guards all below
	names []string   // the names in the clients' certificates
	conns map[string]bool
}

func newMTLSServer(t *testing.T, change func(*tls.Config)) *mtlsServer {
	t.Helper()
	v := &mtlsServer{ca: wiretest.NewCA(t), conns: make(map[string]bool)}
	srv := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		v.mu.Lock()
		v.names = append(v.names, r.TLS.PeerCertificates[0].Subject.CommonName)
		v.conns[r.RemoteAddr] = true
		v.mu.Unlock()
		says(http.StatusOK, `{}`)(w, r)
	}))
	srv.TLS = v.ca.Server(t, "tool.example")
	srv.TLS.ClientAuth, srv.TLS.ClientCAs = tls.RequireAndVerifyClientCert, v.ca.Pool
	if change != nil {
		change(srv.TLS)
	}
	srv.StartTLS()
	t.Cleanup(srv.Close)
	v.URL = srv.URL
	return v
}

func (v *mtlsServer) seen() []string {
	v.mu.Lock()
	defer v.mu.Unlock()
	return append([]string(nil), v.names...)
}

// mtlsClient is a tool with a client certificate, and the paths of its files.
type mtlsClient struct {
	tools.Tool
	ca, cert, key string
}

func (v *mtlsServer) mtlsClient(t *testing.T, p wiretest.Pair, more string) mtlsClient {
	t.Helper()
	m := mtlsClient{ca: wiretest.File(t, "ca", v.ca.PEM), cert: wiretest.File(t, "cert", p.Cert), key: wiretest.File(t, "key", p.Key)}
	m.Tool = tool(t, fmt.Sprintf("url: %s/\ntls: {ca_file: %s, cert_file: %s, key_file: %s}\n%s", v.URL, m.ca, m.cert, m.key, more))
	return m
}

const keeping = "keep_alive: 10m\ncapabilities: {class: idempotency_key, retention: 1h}\n"

func TestRenewedCertificateIsUsedDespiteIdleConnection(t *testing.T) {
	t.Parallel()
	v := newMTLSServer(t, nil)
	m := v.mtlsClient(t, v.ca.Issue(t, "first", time.Now().Add(time.Hour)), keeping)
	for range 2 {
		mustBe(t, call(t, m.Tool, request(`{}`)), tools.Succeeded)
	}
	if len(v.conns) != 1 {
		t.Errorf("%d connections: the test proves nothing", len(v.conns))
	}
	next := v.ca.Issue(t, "second", time.Now().Add(time.Hour))
	// Some programs write the certificate and the key one after the other.
	wiretest.Replace(t, m.cert, next.Cert)
	half := call(t, m.Tool, request(`{}`))
	mustBe(t, half, tools.NotSent)
	if !strings.Contains(half.Detail, "tls.key_file") {
		t.Errorf("detail %q", half.Detail)
	}
	wiretest.Replace(t, m.key, next.Key)
	mustBe(t, call(t, m.Tool, request(`{}`)), tools.Succeeded)
	if got := strings.Join(v.seen(), " "); got != "first first second" {
		t.Errorf("it was called by %s", got)
	}
}

func TestCAFileChangeAppliesToNextRequest(t *testing.T) {
	t.Parallel()
	v := newMTLSServer(t, nil)
	m := v.mtlsClient(t, v.ca.Issue(t, "us", time.Now().Add(time.Hour)), keeping)
	other := wiretest.NewCA(t)
	wiretest.Replace(t, m.ca, other.PEM)
	o := call(t, m.Tool, request(`{}`))
	mustBe(t, o, tools.NotSent)
	if !strings.Contains(o.Detail, "certificate") {
		t.Errorf("detail %q", o.Detail)
	}
	wiretest.Replace(t, m.ca, append(other.PEM, v.ca.PEM...))
	mustBe(t, call(t, m.Tool, request(`{}`)), tools.Succeeded)
}

func TestExpiredClientCertificateIsNotSent(t *testing.T) {
	t.Parallel()
	v := newMTLSServer(t, nil)
	m := v.mtlsClient(t, v.ca.Issue(t, "us", time.Now().Add(-time.Minute)), "")
	o := call(t, m.Tool, request(`{}`))
	mustBe(t, o, tools.NotSent)
	if !strings.Contains(o.Detail, "tls.cert_file: has expired at ") || len(v.seen()) != 0 {
		t.Errorf("detail %q, seen %v", o.Detail, v.seen())
	}
}

// With TLS 1.3, the request has already been sent when the certificate is refused. An unknown
// outcome would need manual review for a tool of class none.
func TestRefusedClientCertificateIsNotUnknown(t *testing.T) {
	t.Parallel()
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		v := newMTLSServer(t, func(c *tls.Config) { c.MinVersion, c.MaxVersion = version, version })
		m := v.mtlsClient(t, wiretest.NewCA(t).Issue(t, "somebody", time.Now().Add(time.Hour)), "")
		o := call(t, m.Tool, request(`{}`))
		if o.Kind != tools.NotSent && o.Kind != tools.NotExecuted || len(v.seen()) != 0 {
			t.Errorf("%s: %s (%s), seen %v", tls.VersionName(version), o.Kind, o.Detail, v.seen())
		}
	}
}

func TestServerNameAndMinVersionAreEnforced(t *testing.T) {
	t.Parallel()
	old := newMTLSServer(t, func(c *tls.Config) { c.MaxVersion = tls.VersionTLS12 })
	pair := old.ca.Issue(t, "us", time.Now().Add(time.Hour))
	at := func(more string) tools.Tool {
		return tool(t, fmt.Sprintf("url: %s/\ntls: {ca_file: %s, cert_file: %s, key_file: %s, %s}", old.URL,
			wiretest.File(t, "ca", old.ca.PEM), wiretest.File(t, "cert", pair.Cert), wiretest.File(t, "key", pair.Key), more))
	}
	mustBe(t, call(t, at("server_name: tool.example"), request(`{}`)), tools.Succeeded)
	mustBe(t, call(t, at("server_name: other.example"), request(`{}`)), tools.NotSent)
	mustBe(t, call(t, at(`min_version: "1.2"`), request(`{}`)), tools.Succeeded)
	o := call(t, at(`min_version: "1.3"`), request(`{}`))
	mustBe(t, o, tools.NotSent)
	if !strings.Contains(o.Detail, "version") {
		t.Errorf("detail %q", o.Detail)
	}
}

func TestInvalidCertificateFilesFailAtStartup(t *testing.T) {
	t.Parallel()
	ca := wiretest.NewCA(t)
	a, b := ca.Issue(t, "a", time.Now().Add(time.Hour)), ca.Issue(t, "b", time.Now().Add(time.Hour))
	empty := wiretest.File(t, "empty", nil)
	cert, key, other := wiretest.File(t, "cert", a.Cert), wiretest.File(t, "key", a.Key), wiretest.File(t, "other", b.Key)
	for _, tt := range []struct{ section, want string }{
		{"tls: {ca_file: /nowhere}", "tls.ca_file: open /nowhere"},
		{"tls: {ca_file: " + empty + "}", "tls.ca_file: " + empty + " holds no certificate"},
		{"tls: {cert_file: /nowhere, key_file: " + key + "}", "tls.cert_file: open /nowhere"},
		{"tls: {cert_file: " + cert + ", key_file: /nowhere}", "tls.key_file: open /nowhere"},
		{"tls: {cert_file: " + key + ", key_file: " + key + "}", "tls.cert_file: holds no certificate"},
		{"tls: {cert_file: " + cert + ", key_file: " + other + "}", "tls.key_file: tls: private key does not match"},
		{"proxy: {url: 'https://host:1', ca_file: " + empty + "}", "proxy.ca_file: " + empty + " holds no certificate"},
	} {
		_, _, err := httptool.Factory().New("t", decode(t, "url: https://host/\n"+tt.section), tools.Deps{})
		if err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: got %v, want %s", tt.section, err, tt.want)
		}
	}
}

func TestPEMFilesAcceptBOM(t *testing.T) {
	t.Parallel()
	v := newMTLSServer(t, nil)
	p := v.ca.Issue(t, "client", time.Now().Add(time.Hour))
	m := v.mtlsClient(t, p, "")
	for file, text := range map[string][]byte{m.ca: v.ca.PEM, m.cert: p.Cert, m.key: p.Key} {
		wiretest.Replace(t, file, append([]byte("\uFEFF"), text...))
	}
	mustBe(t, call(t, m.Tool, request(`{}`)), tools.Succeeded)
}
