package mcptool_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/mcptool"
)

// An effect that is missing from a list would look as if it had not happened.
func TestListRejectsUnreadableResponse(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		answer func(message) string
		says   string
	}{
		"an error of the protocol": {func(m message) string { return failure(m, -32603) }, "no"},
		"an error of the tool": {func(m message) string {
			return strings.Replace(result(m.ID, `{}`), `"content":[]`, `"isError":true,"content":[{"type":"text","text":"locked"}]`, 1)
		}, "reports an error: locked"},
		"no entries": {func(m message) string { return result(m.ID, `{}`) }, "nothing at list.items"},
		"the same page again": {
			func(m message) string { return result(m.ID, `{"items":[],"next":"a"}`) }, "read already",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := serve(t, func(_ int, m message, w http.ResponseWriter, _ *http.Request) { answerJSON(w, tc.answer(m)) })
			a := tool(t, mcptool.Factory(), "server: {url: '"+s.URL+"'}\nlist: {tool: all, arguments: {tool: '${tool}'}, page_argument: p, "+
				"items: /items, operation_id: /op, next: {token: /next}}\n")
			err := a.(tools.Lister).List(within(t), "effect", time.Now(), func(tools.Effect) error { return nil })
			if err == nil || !strings.Contains(err.Error(), tc.says) {
				t.Errorf("error %v, want %q", err, tc.says)
			}
			for _, c := range first(s.seen()) {
				if c.Params.Name != "all" || string(c.Params.Arguments["tool"]) != `"effect"` || len(c.Params.Meta) > 1 {
					t.Errorf("asked %+v", c.Params)
				}
			}
		})
	}
}

func first(calls []message, _ int) []message { return calls }

func TestAdapterWithoutListIsNotLister(t *testing.T) {
	t.Parallel()
	if _, can := tool(t, mcptool.Factory(), "server: {command: x}").(tools.Lister); can {
		t.Error("a tool that cannot list says that it can")
	}
}
