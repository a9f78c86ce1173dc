package config

import (
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/tools/card"
)

func TestCardErrorsNameTheField(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, card, want string }{
		{"a field that is not the request's", "{summary: 'to ${customer}'}", "tools[0].card: summary: placeholder ${customer} is not one of ${request}"},
		{"no end", "{summary: 'to ${request/a'}", `summary: placeholder "${request/a" has no closing brace`},
		{"a pointer that is none", "{summary: '${request/~}'}", "summary: placeholder ${request/~}"},
		{"in the clear", "{lookup_url: 'http://pay.example.com/${remote_id}'}", "lookup_url: must begin with https://"},
		{"a script", "{lookup_url: 'javascript:alert(${remote_id})'}", "lookup_url: must be a URL"},
		{"somebody else's host", "{lookup_url: 'https://${request/host}/'}", "lookup_url: must not have a placeholder in its host"},
		{"a host that is not finished", "{lookup_url: 'https://pay.example.com${remote_id}'}", "lookup_url: must not have a placeholder in its host"},
		{"with a password", "{lookup_url: 'https://a:b@pay.example.com/${remote_id}'}", "lookup_url: must be a URL"},
		{"one page for all", "{lookup_url: 'https://pay.example.com/'}", "lookup_url: must contain one of ${operation_id}"},
		{"no time", "{decide_within: 0s}", "decide_within: must be above zero, not 0s"},
		{"no unit", "{decide_within: 4}", "decide_within"},
		{"another key", "{lookup: x}", "lookup"},
		{"no section", "x", "must be a section with summary, lookup_url and decide_within"},
	} {
		_, err := Load(Options{File: write(t, "tools: [{name: x, kind: fake, card: "+c.card+"}]\n")})
		if err == nil || !strings.Contains(unplaced(err), c.want) {
			t.Errorf("%s: got %v, want %q", c.name, err, c.want)
		}
	}
	cfg, err := Load(Options{File: write(t, "tools: [{name: x, kind: fake, card: {summary: 'pay ${request/a/b}', lookup_url: 'https://a.example/?q=${operation_id}', decide_within: 4h}}]\n")})
	if err != nil {
		t.Fatal(err)
	}
	if want := (card.Card{Summary: "pay ${request/a/b}", LookupURL: "https://a.example/?q=${operation_id}", DecideWithin: 4 * time.Hour}); cfg.Tools[0].Card != want {
		t.Errorf("got %+v", cfg.Tools[0].Card)
	}
	if printed, err := cfg.EffectiveTools(); err != nil || !strings.Contains(printed, "summary: pay ${request/a/b}") {
		t.Errorf("printed as %s, %v", printed, err)
	}
	if _, err := Load(Options{Set: []string{"tracing.link=https://jaeger.example.com/"}}); err == nil || !strings.Contains(err.Error(), "must contain one of ${trace_id}") {
		t.Errorf("a link to no trace: %v", err)
	}
}
