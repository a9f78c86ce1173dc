package httptool_test

import (
	"net/http"
	"strings"
	"testing"
)

func TestOwnDetailKeepsStatusAndCauseWithoutQuotation(t *testing.T) {
	t.Parallel()
	const rule = "answers: [{pointer: /error, means: rejected}]"
	for _, tc := range []struct {
		name, config string
		reply        http.HandlerFunc
		want         string
	}{
		{"status", "", says(400, "Ann"), "HTTP 400 Bad Request: refused"},
		{"timeout", "timeout: 1s", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }, "sent, but no response: timeout"},
		{"own error", rule, says(200, "{Ann"), "HTTP 200 OK: answers[0] cannot be evaluated: the JSON is malformed, nested too deeply or has a duplicate key"},
		{"quoted header", rule, says(200, "{}", "Content-Encoding", "Ann"), "HTTP 200 OK: answers[0] cannot be evaluated: ***"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			o := call(t, tool(t, "url: "+serve(t, tc.reply).URL+"/\n"+tc.config), request(`{}`))
			if o.OwnDetail != tc.want {
				t.Errorf("own detail %q, want %q", o.OwnDetail, tc.want)
			}
		})
	}
}

func TestOwnDetailExplainsAFailureBeforeTheRequest(t *testing.T) {
	t.Parallel()
	url := serve(t, says(401, `{"error":"invalid_client"}`)).URL
	for config, want := range map[string]string{
		"url: " + strings.Replace(url, "http", "https", 1):                                                       "does not speak TLS",
		"url: " + url + "\nauth: {oauth2: {token_url: '" + url + "', client_id: shop, client_secret_env: PATH}}": "invalid_client",
	} {
		if o := call(t, tool(t, config), request(`{}`)); !strings.Contains(o.OwnDetail, want) {
			t.Errorf("own detail %q of %q lacks %q", o.OwnDetail, o.Detail, want)
		}
	}
}
