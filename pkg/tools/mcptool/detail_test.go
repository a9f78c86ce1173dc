package mcptool_test

import (
	"net/http"
	"strings"
	"testing"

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
