package httptool_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/toolstest"
)

func pythonDialect() toolstest.Dialect {
	return toolstest.Dialect{Recognises: toolstest.NotAtAll, Asks: func(r *http.Request) bool { return strings.HasSuffix(r.URL.Path, "/lookup") }}
}

// asPythonApp serves a remote with the header that an app adds, and returns the URL.
func asPythonApp(t testing.TB, remote http.Handler) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Leasehold-Outcome", "succeeded")
		remote.ServeHTTP(declaringWriter{w}, r)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

type declaringWriter struct{ http.ResponseWriter }

func (w declaringWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w declaringWriter) WriteHeader(status int) {
	w.Header().Set("Leasehold-Outcome", map[int]string{200: "succeeded", 400: "rejected", 404: "absent"}[status])
	w.ResponseWriter.WriteHeader(status)
}

func TestPythonPresetBelievesOnlyTheApp(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		status         int
		declared, body string
		call, query    tools.Kind
	}{
		{200, "succeeded", `[]`, tools.Succeeded, tools.Succeeded},
		{200, "succeeded", `{"provisioningState":"Failed"}`, tools.Succeeded, tools.Succeeded},
		{400, "rejected", `{}`, tools.Rejected, tools.Rejected},
		{503, "not_executed", `{}`, tools.NotExecuted, tools.Unknown},
		{404, "absent", `{}`, tools.Unknown, tools.Absent},
		{200, "not_sent", `{}`, tools.Unknown, tools.Unknown},
		{200, "", `{}`, tools.Unknown, tools.Unknown},
		{409, "not_executed", `{}`, tools.NotExecuted, tools.Unknown},
		{404, "", `{}`, tools.NotExecuted, tools.Unknown},
		{400, "", `<html>`, tools.NotExecuted, tools.Unknown},
		{408, "", `{}`, tools.Unknown, tools.Unknown},
		{413, "", `{}`, tools.Rejected, tools.Unknown},
		{422, "", `{}`, tools.Rejected, tools.Unknown},
		{503, "", `{}`, tools.Unknown, tools.Unknown},
	} {
		t.Run(fmt.Sprint(c.status, c.declared, c.body), func(t *testing.T) {
			t.Parallel()
			r := serve(t, says(c.status, c.body, "Leasehold-Outcome", c.declared))
			made := tool(t, yamlf("{preset: python, url: %q, query: {}}", r.URL+"/tools/pay"))
			mustBe(t, call(t, made, request(`{"to":"ann"}`)), c.call)
			mustBe(t, ask(t, made, request(`{"to":"ann"}`)), c.query)
			if lookup := r.seen()[1]; lookup.Body != `{"to":"ann"}` {
				t.Errorf("the lookup got %s", lookup.Body)
			}
		})
	}
}

func TestPythonFunctionCanMakeItsCallWait(t *testing.T) {
	t.Parallel()
	accepted := says(202, `{}`, "Leasehold-Outcome", "in_progress", "Leasehold-Remote-Id", "vm%207", "Retry-After", "5")
	for settings, want := range map[string]tools.Kind{"query: {}": tools.InProgress, "": tools.Unknown} {
		o := call(t, tool(t, yamlf("{preset: python, url: %q, %s}", serve(t, accepted).URL, settings)), request(`{}`))
		if o.Kind != want || !o.Accepted || o.RemoteID != "vm 7" || o.RetryAfter != 5*time.Second {
			t.Errorf("a job, with %q: %+v", settings, o)
		}
	}
	running := serve(t, says(409, `{}`, "Leasehold-Outcome", "in_progress"))
	if o := ask(t, tool(t, yamlf("{preset: python, url: %q, query: {}}", running.URL)), request(`{}`)); o.Kind != tools.InProgress || o.Accepted {
		t.Errorf("a function that is still running: %+v", o)
	}
	busy := serve(t, says(423, `{}`, "Leasehold-Outcome", "not_executed", "Leasehold-Busy-For", "5"))
	if o := call(t, tool(t, yamlf("{preset: python, url: %q}", busy.URL)), request(`{}`)); o.Kind != tools.NotExecuted || o.RetryAfter != 5*time.Second {
		t.Errorf("a busy resource: %+v", o)
	}
}

func TestPythonResendThatMeetsAnotherServerIsNotExecuted(t *testing.T) {
	t.Parallel()
	r := serve(t, says(404, `{}`))
	resend := request(`{}`)
	resend.Attempt = 2
	mustBe(t, call(t, tool(t, yamlf("{preset: python, url: %q}", r.URL)), resend), tools.NotExecuted)
}

func TestPythonCallAndLookupPassTheCallersSignature(t *testing.T) {
	t.Parallel()
	r := serve(t, says(200, `{}`))
	made := tool(t, yamlf("{preset: python, url: %q, query: {}}", r.URL))
	req := request(`{}`)
	req.Signature = "0a1b"
	call(t, made, req)
	ask(t, made, req)
	for i := range 2 {
		if got := r.seen()[i].Header.Get("Leasehold-Signature"); got != req.Signature {
			t.Errorf("request %d has the signature %q", i, got)
		}
	}
}
