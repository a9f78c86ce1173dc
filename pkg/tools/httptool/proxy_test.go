package httptool_test

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/wiretest"
	"github.com/leasehold/leasehold/pkg/tools"
)

// hidden is a server at tool.example, a name that only the proxy resolves, and a token server.
type hidden struct {
	ca      string // the path of the CA file
	hosts   map[string]string
	arrived atomic.Int32
	server  *httptest.Server
}

func hide(t *testing.T, handler http.Handler) *hidden {
	t.Helper()
	h := &hidden{}
	ca := wiretest.NewCA(t)
	h.ca = wiretest.File(t, "ca", ca.PEM)
	h.server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/token" {
			_, _ = io.Copy(io.Discard, r.Body)
			h.arrived.Add(1)
		}
		handler.ServeHTTP(w, r)
	}))
	h.server.TLS = ca.Server(t, "tool.example")
	h.server.StartTLS()
	t.Cleanup(h.server.Close)
	h.hosts = map[string]string{"tool.example:443": h.server.Listener.Addr().String()}
	return h
}

func TestProxyConfiguredInYAML(t *testing.T) {
	t.Parallel()
	const password = "pass-of-the-proxy"
	issuer := &tokenServer{life: 3600}
	h := hide(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/token" {
			issuer.ServeHTTP(w, r)
			return
		}
		echo(http.StatusOK)(w, r)
	}))
	proxy := wiretest.NewProxy(t, wiretest.Manners{Hosts: h.hosts, Refuse: func(a wiretest.Ask) int {
		if a.Header.Get("Proxy-Authorization") != "Basic dXM6cGFzcy1vZi10aGUtcHJveHk=" {
			return http.StatusProxyAuthRequired
		}
		return 0
	}})
	file := wiretest.File(t, "password", []byte("not the password"))
	made := tool(t, fmt.Sprintf(`
url: https://tool.example/charges
tls: {ca_file: %s}
proxy: {url: %s, username: us, password_file: %s}
auth: {oauth2: {token_url: https://tool.example/token, client_id: c, client_secret_file: %s}}
`, h.ca, proxy.URL, file, wiretest.File(t, "secret", []byte(clientSecret))))

	o := call(t, made, request(`{}`))
	mustBe(t, o, tools.NotSent)
	if !strings.Contains(o.Detail, "407 Proxy Authentication Required") {
		t.Errorf("detail %q", o.Detail)
	}
	wiretest.Replace(t, file, []byte(password))
	o = call(t, made, request(`{}`))
	mustBe(t, o, tools.Succeeded)
	if text := everything(o); strings.Contains(text, password) || strings.Contains(text, "dXM6cGFzcy") {
		t.Errorf("the proxy's password is in %s", text)
	}
	// Each tunnel, for the token and for the tool, is refused or opened once. Neither carries the
	// other's credentials.
	asked := proxy.Asked()
	if len(asked) != 3 || h.arrived.Load() != 1 {
		t.Errorf("the proxy was asked %v, and %d arrived", asked, h.arrived.Load())
	}
	for _, a := range asked {
		if a.Header.Get("Authorization") != "" || a.Target != "tool.example:443" {
			t.Errorf("the proxy was told %v", a)
		}
	}
}

// A refused tunnel proves that nothing was sent, whatever the status would mean from the tool.
func TestRefusedTunnelIsNotSent(t *testing.T) {
	t.Parallel()
	h := hide(t, says(http.StatusOK, `{}`))
	for _, status := range []int{200 + 1, 302, 400, 403, 404, 407, 429, 500, 502, 503} {
		proxy := wiretest.NewProxy(t, wiretest.Manners{Hosts: h.hosts, Refuse: func(wiretest.Ask) int { return status }})
		made := tool(t, fmt.Sprintf("url: https://tool.example/\nproxy: {url: %s}\ntls: {ca_file: %s}\nanswers: [{status: [%d], means: rejected}]", proxy.URL, h.ca, status))
		o := call(t, made, request(`{}`))
		mustBe(t, o, tools.NotSent)
		if !strings.Contains(o.Detail, fmt.Sprint(status)) {
			t.Errorf("detail %q", o.Detail)
		}
	}
	if h.arrived.Load() != 0 {
		t.Errorf("%d arrived", h.arrived.Load())
	}
}

func TestProxyCrashDuringRequestIsUnknownAndNotResent(t *testing.T) {
	t.Parallel()
	var proxy *wiretest.Proxy
	h := hide(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		proxy.Die()
		<-r.Context().Done()
	}))
	proxy = wiretest.NewProxy(t, wiretest.Manners{Hosts: h.hosts})
	made := tool(t, fmt.Sprintf("url: https://tool.example/\nproxy: {url: %s}\ntls: {ca_file: %s}\n%s", proxy.URL, h.ca, keeping))
	mustBe(t, call(t, made, request(`{}`)), tools.Unknown)
	if h.arrived.Load() != 1 || len(proxy.Asked()) != 1 {
		t.Errorf("%d arrived by %d tunnels", h.arrived.Load(), len(proxy.Asked()))
	}
	gone := wiretest.NewProxy(t, wiretest.Manners{Tunnel: func(c, _ net.Conn) { _ = c.Close() }, Hosts: h.hosts})
	made = tool(t, fmt.Sprintf("url: https://tool.example/\nproxy: {url: %s}\ntls: {ca_file: %s}\n%s", gone.URL, h.ca, keeping))
	mustBe(t, call(t, made, request(`{}`)), tools.NotSent)
}

func TestPossibleProxyResponseOverPlainHTTPIsUnknown(t *testing.T) {
	t.Parallel()
	r := serve(t, says(http.StatusOK, `{"id": "e1"}`))
	hosts := map[string]string{"tool.example:80": strings.TrimPrefix(r.URL, "http://")}
	for _, tt := range []struct {
		name   string
		status int // the proxy's own status; 0 forwards the request
		rules  string
		want   tools.Kind
	}{
		{name: "the tool's confirmation", want: tools.Succeeded},
		{name: "400", status: 400, want: tools.Unknown},
		{name: "401", status: 401, want: tools.Unknown},
		{name: "403", status: 403, want: tools.Unknown},
		{name: "404", status: 404, want: tools.Unknown},
		{name: "407", status: 407, want: tools.Unknown},
		{name: "429", status: 429, want: tools.Unknown},
		{name: "502", status: 502, want: tools.Unknown},
		{name: "504", status: 504, want: tools.Unknown},
		{name: "a rule decides", status: 407, rules: "answers: [{status: [407], means: not_executed}]", want: tools.NotExecuted},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			proxy := wiretest.NewProxy(t, wiretest.Manners{Hosts: hosts, Refuse: func(wiretest.Ask) int { return tt.status }})
			made := tool(t, "url: http://tool.example/\nproxy: {url: "+proxy.URL+"}\n"+tt.rules)
			o := call(t, made, request(`{}`))
			mustBe(t, o, tt.want)
			if !bytes.Contains(o.Answer, []byte(`"proxied":true`)) {
				t.Errorf("the evidence is silent about the proxy: %s", o.Answer)
			}
			asking := tool(t, "url: http://tool.example/\nquery: {url: 'http://tool.example/'}\ncapabilities: {class: operation_query, absence_is_proof: true}\nproxy: {url: "+proxy.URL+"}")
			if o := ask(t, asking, request(`{}`)); tt.status == 404 && o.Kind != tools.Unknown {
				t.Errorf("a proxy's 404 is taken for absence: %s", o.Detail)
			}
		})
	}
	// A filter's block page also has status 200.
	filter := serve(t, says(http.StatusOK, `<html>this site is blocked`, "Content-Type", "text/html"))
	made := tool(t, "url: http://tool.example/\nproxy: {url: "+filter.URL+"}")
	mustBe(t, call(t, made, request(`{}`)), tools.Unknown)
}
