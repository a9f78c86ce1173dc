package httptool_test

import (
	"bytes"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/wiretest"
	"github.com/leasehold/leasehold/pkg/tools"
)

// asClient makes the test binary build a tool from the variable's config section and call it once.
// A subprocess is needed because Go reads proxy and CA settings from the environment only once.
const asClient = "LEASEHOLD_TEST_TOOL_SECTION"

// isClient reports whether this is the subprocess, and if so makes the call.
func isClient(t *testing.T) bool {
	t.Helper()
	section := os.Getenv(asClient)
	if section == "" {
		return false
	}
	fmt.Println(everything(call(t, tool(t, section), request(`{}`))))
	return true
}

// client runs the calling test in a subprocess and returns its output.
func client(t *testing.T, section, variable, value string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = []string{asClient + "=" + section, variable + "=" + value}
	out, err := cmd.CombinedOutput()
	if err != nil && !bytes.Contains(out, []byte("make the tool")) {
		t.Fatalf("%v: %s", err, out)
	}
	return string(out)
}

func TestProxyEnvironmentIsUsedOnlyWhenEnabled(t *testing.T) {
	t.Parallel()
	if isClient(t) {
		return
	}
	h := hide(t, says(http.StatusOK, `{}`))
	proxy := wiretest.NewProxy(t, wiretest.Manners{})
	// Use a local address that does not look like loopback, because the environment's proxy never
	// applies to loopback.
	_, port, err := net.SplitHostPort(h.server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	run := func(variable, value, more string) (string, int) {
		before := len(proxy.Asked())
		out := client(t, "url: https://0.0.0.0:"+port+"/\ntls: {server_name: tool.example, ca_file: "+h.ca+"}\n"+more, variable, value)
		return out, len(proxy.Asked()) - before
	}
	withPassword := strings.Replace(proxy.URL, "http://", "http://us:pass-of-the-proxy@", 1)
	if out, asked := run("HTTPS_PROXY", withPassword, "proxy: environment"); asked != 1 || !strings.Contains(out, string(tools.Succeeded)) {
		t.Errorf("the proxy was asked %d times: %s", asked, out)
	}
	if got := proxy.Asked()[0].Header.Get("Proxy-Authorization"); got != "Basic dXM6cGFzcy1vZi10aGUtcHJveHk=" {
		t.Errorf("the proxy was told %q", got)
	}
	for _, more := range []string{"", "proxy: none"} {
		if out, asked := run("HTTPS_PROXY", proxy.URL, more); asked != 0 || !strings.Contains(out, string(tools.Succeeded)) {
			t.Errorf("%q: the proxy was asked %d times: %s", more, asked, out)
		}
	}
	out, asked := run("HTTPS_PROXY", "socks5://us:pass-of-the-proxy@127.0.0.1:1", "proxy: environment")
	if asked != 0 || !strings.Contains(out, `scheme "socks5"`) || strings.Contains(out, "pass-of-the") {
		t.Errorf("said %s", out)
	}
	out, _ = run("HTTPS_PROXY", "http://us:pass-of-the-proxy@127.0.0.1:x", "proxy: environment")
	if !strings.Contains(out, "cannot be read as the URL") || strings.Contains(out, "pass-of-the") {
		t.Errorf("said %s", out)
	}
}

// A public provider issues the tokens for an API that uses a private CA.
func TestTokenServerUsesSystemRootsWhileToolUsesCAFile(t *testing.T) {
	t.Parallel()
	if isClient(t) {
		return
	}
	issuer := &tokenServer{life: 3600}
	public, own := wiretest.NewCA(t), wiretest.NewCA(t)
	serveTLS := func(ca *wiretest.CA, h http.Handler) *httptest.Server {
		srv := httptest.NewUnstartedServer(h)
		srv.TLS = ca.Server(t, "some.example")
		srv.StartTLS()
		t.Cleanup(srv.Close)
		return srv
	}
	tokens := serveTLS(public, issuer)
	of := func(u string) string {
		return fmt.Sprintf("url: %s/\ntls: {ca_file: %s}\nauth: {oauth2: {token_url: %s/token, client_id: c, client_secret_file: %s}}",
			u, wiretest.File(t, "ca", own.PEM), tokens.URL, wiretest.File(t, "secret", []byte(clientSecret)))
	}
	system := wiretest.File(t, "system", public.PEM)
	ours := serveTLS(own, says(http.StatusOK, `{}`))
	if out := client(t, of(ours.URL), "SSL_CERT_FILE", system); !strings.Contains(out, string(tools.Succeeded)) {
		t.Errorf("said %s", out)
	}
	stranger := serveTLS(public, says(http.StatusOK, `{}`))
	if out := client(t, of(stranger.URL), "SSL_CERT_FILE", system); !strings.Contains(out, string(tools.NotSent)) || len(issuer.asked()) != 2 {
		t.Errorf("said %s, after %d tokens", out, len(issuer.asked()))
	}
}
