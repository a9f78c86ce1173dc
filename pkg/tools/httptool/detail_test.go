package httptool_test

import (
	"net/http"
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
