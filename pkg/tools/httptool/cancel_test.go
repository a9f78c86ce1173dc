package httptool_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
)

func TestCancelResponseIsConclusiveOnlyByRule(t *testing.T) {
	t.Parallel()
	const config = "url: $/charges\nkey: {header: Idempotency-Key}\nremote_id: /id\ncapabilities: {class: idempotency_key, on_cancel: cancel}\n" +
		"cancel:\n  url: '$/charges/${remote_id}/cancel'\n  answers:\n" +
		"  - {pointer: /status, in: [canceled], means: rejected}\n  - {pointer: /status, in: [succeeded], means: succeeded}\n"
	for _, tc := range []struct {
		name   string
		status int
		body   string
		want   tools.Kind
	}{
		{"given up", 200, `{"id":"ch_1","status":"canceled"}`, tools.Rejected},
		{"too late", 400, `{"id":"ch_1","status":"succeeded"}`, tools.Succeeded},
		{"a word that no rule knows", 200, `{"id":"ch_1","status":"fine"}`, tools.Unknown},
		{"no word at all", 204, ``, tools.Unknown},
		{"a gateway's page", 200, `<html>`, tools.Unknown},
		{"noted", 202, `{}`, tools.InProgress},
		{"not known", 404, `{}`, tools.Absent},
		{"throttled", 429, `{}`, tools.Unknown},
		{"our credentials", 401, `{}`, tools.Unknown},
		{"a flaw of theirs", 500, `{}`, tools.Unknown},
		{"a redirect", 302, `{}`, tools.Unknown},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			r := serve(t, says(tc.status, tc.body))
			made := tool(t, strings.ReplaceAll(config, "$/", r.URL+"/"))
			if _, ok := made.Adapter.(tools.Querier); ok {
				t.Error("a tool without a query can be asked")
			}
			ctx, stop := context.WithTimeout(t.Context(), limit)
			defer stop()
			req := request(`{"amount":1}`)
			req.RemoteID = "ch_1"
			o := made.Adapter.(tools.Canceller).Cancel(ctx, req)
			mustBe(t, o, tc.want)
			got := r.seen()[0]
			if got.Method != "POST" || got.Target != "/charges/ch_1/cancel" || got.Body != "" || got.Header.Get("Idempotency-Key") != "" {
				t.Errorf("arrived %s %s %q, key %q", got.Method, got.Target, got.Body, got.Header.Get("Idempotency-Key"))
			}
		})
	}
}

func TestCancelIsNotSentAfterDeadline(t *testing.T) {
	t.Parallel()
	r := serve(t, says(200, `{"s":"x"}`))
	made := tool(t, strings.ReplaceAll("url: $/a\ncapabilities: {class: operation_query, on_cancel: cancel}\nquery: {url: $/a}\n"+
		"cancel: {url: $/b, answers: [{pointer: /s, in: [x], means: rejected}]}\n", "$/", r.URL+"/"))
	if _, ok := made.Adapter.(tools.Querier); !ok {
		t.Error("a tool with both cannot be asked")
	}
	ctx, stop := context.WithDeadline(t.Context(), time.Now().Add(-time.Second))
	defer stop()
	mustBe(t, made.Adapter.(tools.Canceller).Cancel(ctx, request(`{}`)), tools.Unknown)
	if n := len(r.seen()); n != 0 {
		t.Errorf("%d requests left", n)
	}
}

func TestInvalidCancelConfigFailsAtStartup(t *testing.T) {
	t.Parallel()
	const base = "url: https://x.example/a\ncapabilities: {class: none, on_cancel: cancel}\n"
	for name, tc := range map[string]struct{ config, want string }{
		"without a rule":             {base + "cancel: {url: https://x.example/b}", "cancel.answers:"},
		"with rules for others only": {base + "cancel: {url: https://x.example/b, answers: [{status: [409], means: succeeded}]}", "cancel.answers:"},
		"of another kind":            {base + "cancel: {url: https://x.example/b, answers: [{status: [200], means: not_sent}]}", "cancel.answers[0].means:"},
		"without an address":         {base + "cancel: {answers: [{status: [200], means: rejected}]}", "cancel.url:"},
		"declared only":              {base, "capabilities: on_cancel:"},
		"never used": {
			"url: https://x.example/a\ncancel: {url: https://x.example/b, answers: [{status: [200], means: rejected}]}",
			"capabilities: on_cancel:",
		},
	} {
		_, err := httptool.Factory().Describe(decode(t, tc.config))
		if err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s: %v, want %s", name, err, tc.want)
		}
	}
}
