package mcptool_test

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/text/redact"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/mcptool"
)

func TestOwnDetailOmitsTheServersProse(t *testing.T) {
	t.Parallel()
	const prose = "Ann Smith is overdrawn"
	s := serve(t, func(_ int, m message, w http.ResponseWriter, _ *http.Request) {
		answerJSON(w, rawResult(m, `{"isError":true,"content":[{"type":"text","text":"`+prose+`"}]}`))
	})
	a := tool(t, mcptool.Factory(), "server: {url: '"+s.URL+"'}\nerror_means: rejected\nquery: {tool: find}\ncapabilities: {class: operation_query}")
	for reason, o := range map[string]tools.Outcome{
		"the tool reports an error: ": a.Call(within(t), request()),
		"the query failed: ":          a.(tools.Querier).Query(within(t), request()),
	} {
		if o.Detail != reason+prose || o.OwnDetail != reason+"***" {
			t.Errorf("detail %q, own detail %q", o.Detail, o.OwnDetail)
		}
	}
}

func TestOwnDetailNamesTransportFailure(t *testing.T) {
	t.Parallel()
	s := serve(t, func(_ int, _ message, w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) })
	for url, want := range map[string]string{s.URL: "HTTP 502", "http://127.0.0.1:1": "connection refused"} {
		o := tool(t, mcptool.Factory(), "server: {url: '"+url+"'}").Call(within(t), request())
		if !strings.Contains(o.OwnDetail, want) {
			t.Errorf("own detail %q of %q lacks %q", o.OwnDetail, o.Detail, want)
		}
	}
}

func TestOwnDetailExplainsAFailedHandshake(t *testing.T) {
	t.Parallel()
	s := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(s.Close)
	o := tool(t, mcptool.Factory(), "server: {url: '"+s.URL+"'}").Call(within(t), request())
	if !strings.Contains(o.OwnDetail, "HTTP 404") {
		t.Errorf("own detail %q of %q lacks the status", o.OwnDetail, o.Detail)
	}
}

func TestStderrIsNotLoggedAfterACallWithADataPolicy(t *testing.T) {
	t.Parallel()
	for _, hasPolicy := range []bool{false, true} {
		var log strings.Builder
		section, _ := stdio(t, "environment", "")
		a, _, err := mcptool.Factory().New("effect", decode(t, section), tools.Deps{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		if err != nil {
			t.Fatal(err)
		}
		ctx := within(t)
		if hasPolicy {
			ctx = redact.WithPolicy(ctx)
		}
		expect(t, a.Call(ctx, request()), tools.Succeeded)
		expect(t, a.Call(within(t), request()), tools.Succeeded)
		_ = a.(io.Closer).Close() // waits for the end of stderr
		if strings.Contains(log.String(), "stderr") == hasPolicy {
			t.Errorf("policy %t, log %q", hasPolicy, log.String())
		}
	}
}
