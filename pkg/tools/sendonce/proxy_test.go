package sendonce_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/wiretest"
	"github.com/leasehold/leasehold/pkg/tools/sendonce"
)

const toolHost = "tool.example:443"

// tunnelled is a TLS server with a name that only the proxy resolves.
type tunnelled struct {
	ca     *wiretest.CA
	remote *httptest.Server
	seen   atomic.Int32
	proxy  *wiretest.Proxy
	url    *url.URL
}

func tunnel(t *testing.T, m wiretest.Manners) *tunnelled {
	t.Helper()
	x := &tunnelled{ca: wiretest.NewCA(t), url: mustParse(t, "https://tool.example/charges?a=1")}
	x.remote = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		x.seen.Add(1)
		_, _ = io.WriteString(w, "{}")
	}))
	x.remote.TLS = x.ca.Server(t, "tool.example")
	x.remote.EnableHTTP2 = true
	x.remote.StartTLS()
	t.Cleanup(x.remote.Close)
	m.Hosts = map[string]string{toolHost: x.remote.Listener.Addr().String()}
	x.proxy = wiretest.NewProxy(t, m)
	return x
}

// options returns client options that use the proxy.
func (x *tunnelled) options(t *testing.T, p sendonce.Proxy) sendonce.Options {
	t.Helper()
	p.URL = mustParse(t, x.proxy.URL)
	return sendonce.Options{
		TLS:   &tls.Config{RootCAs: x.ca.Pool, MinVersion: tls.VersionTLS12},
		Proxy: func(*url.URL) (*sendonce.Proxy, error) { return &p, nil },
	}
}

func TestTunnelDeliversRequestOnceAndEncrypted(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name  string
		http2 bool
		tls   bool
	}{{"HTTP/1.1", false, false}, {"HTTP/2", true, false}, {"HTTP/1.1 by a proxy that speaks TLS", false, true}, {"HTTP/2 by a proxy that speaks TLS", true, true}} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			var m wiretest.Manners
			proxyCA := wiretest.NewCA(t)
			if tt.tls {
				m.TLS = proxyCA.Server(t, "proxy.example")
			}
			x := tunnel(t, m)
			o := x.options(t, sendonce.Proxy{
				TLS:           &tls.Config{RootCAs: proxyCA.Pool, MinVersion: tls.VersionTLS12},
				Authorization: func() (string, error) { return "Basic eDp5", nil },
			})
			o.HTTP2, o.Idle = tt.http2, time.Minute
			c := client(t, o)
			for range 2 {
				got := c.Do(within(t, limit), post(x.url, `{"secret":1}`))
				mustSucceed(t, got)
				if got.Proxied || (got.Protocol == "HTTP/2.0") != tt.http2 {
					t.Errorf("proxied %t, %s", got.Proxied, got.Protocol)
				}
			}
			asked := x.proxy.Asked()
			if len(asked) != 1 || asked[0].Method != "CONNECT" || asked[0].Target != toolHost {
				t.Fatalf("the proxy was asked %v", asked)
			}
			if asked[0].Header.Get("Proxy-Authorization") != "Basic eDp5" || asked[0].Header.Get("Idempotency-Key") != "" {
				t.Errorf("the proxy was told %v", asked[0].Header)
			}
			if x.seen.Load() != 2 {
				t.Errorf("%d arrived", x.seen.Load())
			}
		})
	}
}

func TestTunnelFailureIsNotSent(t *testing.T) {
	t.Parallel()
	refuse := func(status int) wiretest.Manners {
		return wiretest.Manners{Refuse: func(wiretest.Ask) int { return status }}
	}
	for _, tt := range []struct {
		name    string
		manners wiretest.Manners
		says    string
	}{
		{"407", refuse(407), "407 Proxy Authentication Required"},
		{"502", refuse(502), "502 Bad Gateway"},
		{"403", refuse(403), "403 Forbidden"},
		{"a redirect", refuse(302), "302 Found"},
		{"201", refuse(201), "201 Created"},
		{"words ahead of the tunnel", wiretest.Manners{Ahead: "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}"}, "before the tunnel"},
		{"it dies during the handshake", wiretest.Manners{Tunnel: func(client, _ net.Conn) {
			_, _ = io.ReadFull(client, make([]byte, 100))
			_ = client.Close()
		}}, "connect"},
		{"another server at its end", wiretest.Manners{Tunnel: func(client, _ net.Conn) {
			_ = tls.Server(client, wiretest.NewCA(t).Server(t, "tool.example")).Handshake()
		}}, "certificate"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			x := tunnel(t, tt.manners)
			got := client(t, x.options(t, sendonce.Proxy{})).Do(within(t, limit), post(x.url, "{}"))
			mustNotBeSent(t, got)
			if !strings.Contains(got.Err.Error(), tt.says) {
				t.Errorf("error %q does not say %q", got.Err, tt.says)
			}
			if x.seen.Load() != 0 {
				t.Error("it arrived")
			}
		})
	}
}

func TestSilentProxyTimesOut(t *testing.T) {
	t.Parallel()
	r := listen(t, func(_ *remote, c net.Conn) { _, _ = io.ReadAll(c) })
	for _, scheme := range []string{"http", "https"} {
		c := client(t, sendonce.Options{
			Connect: 100 * time.Millisecond,
			Proxy: func(*url.URL) (*sendonce.Proxy, error) {
				return &sendonce.Proxy{URL: &url.URL{Scheme: scheme, Host: r.ln.Addr().String()}}, nil
			},
		})
		got := c.Do(within(t, limit), post(mustParse(t, "https://tool.example/"), "{}"))
		mustNotBeSent(t, got)
		if !errors.Is(got.Err, context.DeadlineExceeded) || got.Took > limit/2 {
			t.Errorf("%s: gave up after %s with %v", scheme, got.Took, got.Err)
		}
	}
}

func TestProxyCrashDuringRequestLeavesSentSet(t *testing.T) {
	t.Parallel()
	x := tunnel(t, wiretest.Manners{})
	x.remote.Config.Handler = http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		x.seen.Add(1)
		x.proxy.Die()
		<-r.Context().Done()
	})
	o := x.options(t, sendonce.Proxy{})
	o.Idle = time.Minute
	mustBeInDoubt(t, client(t, o).Do(within(t, limit), post(x.url, "{}")))
	if n := len(x.proxy.Asked()); n != 1 || x.seen.Load() != 1 {
		t.Errorf("%d tunnels, %d arrivals: a request was replayed", n, x.seen.Load())
	}
}

func TestDeadlineIsCheckedBelowTLSInTunnel(t *testing.T) {
	t.Parallel()
	for _, secured := range []bool{false, true} {
		var m wiretest.Manners
		proxyCA := wiretest.NewCA(t)
		if secured {
			m.TLS = proxyCA.Server(t, "proxy.example")
		}
		x := tunnel(t, m)
		c := client(t, x.options(t, sendonce.Proxy{TLS: &tls.Config{RootCAs: proxyCA.Pool, MinVersion: tls.VersionTLS12}}))
		mustNotBeSent(t, sendLate(t, c, post(x.url, "{}")))
		mustSucceed(t, c.Do(within(t, limit), post(x.url, "{}")))
		if x.seen.Load() != 1 {
			t.Errorf("the remote saw %d requests, want 1", x.seen.Load())
		}
	}
}

func TestPlainHTTPIsForwardedWithAbsoluteURLAndProxyCredentials(t *testing.T) {
	t.Parallel()
	r := listen(t, answers(func(int, *http.Request) string { return okAnswer }))
	p := wiretest.NewProxy(t, wiretest.Manners{Hosts: map[string]string{"tool.example:80": r.ln.Addr().String()}})
	c := client(t, sendonce.Options{Idle: time.Minute, Proxy: func(*url.URL) (*sendonce.Proxy, error) {
		return &sendonce.Proxy{
			URL: mustParse(t, p.URL), Authorization: func() (string, error) { return "Basic eDp5", nil },
		}, nil
	}})
	got := c.Do(within(t, limit), post(mustParse(t, "http://tool.example/a%2Fb?q=1%202"), `{"n":1}`))
	mustSucceed(t, got)
	if !got.Proxied {
		t.Error("nobody is told that a proxy read it")
	}
	asked := p.Asked()
	if len(asked) != 1 || asked[0].Target != "http://tool.example/a%2Fb?q=1%202" || asked[0].Header.Get("Proxy-Authorization") != "Basic eDp5" {
		t.Errorf("the proxy was asked %v", asked)
	}
	if r.seen() != 1 || r.requests[0].RequestURI != "/a%2Fb?q=1%202" || r.requests[0].Host != "tool.example" {
		t.Errorf("the remote got %d requests: %+v", r.seen(), r.requests)
	}
	if bytes.Contains(r.received(), []byte("Basic")) {
		t.Error("the remote was told our credentials for the proxy")
	}
}

func TestUnreadableProxyCredentialsSendNothing(t *testing.T) {
	t.Parallel()
	for _, target := range []string{"http://tool.example/", "https://tool.example/"} {
		p := wiretest.NewProxy(t, wiretest.Manners{})
		c := client(t, sendonce.Options{Proxy: func(*url.URL) (*sendonce.Proxy, error) {
			return &sendonce.Proxy{
				URL: mustParse(t, p.URL), Authorization: func() (string, error) { return "", errors.New("no such file") },
			}, nil
		}})
		got := c.Do(within(t, limit), post(mustParse(t, target), "{}"))
		mustNotBeSent(t, got)
		if !strings.Contains(got.Err.Error(), "no such file") || len(p.Asked()) != 0 {
			t.Errorf("error %v, asked %v", got.Err, p.Asked())
		}
	}
}
