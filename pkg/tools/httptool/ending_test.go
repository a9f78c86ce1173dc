package httptool_test

import (
	"testing"

	"github.com/leasehold/leasehold/pkg/tools"
)

func TestOnlyTheToolItselfEndsACallWithAnError(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		settings string
		status   int
		header   string
		ended    tools.Ending
	}{
		{"preset: python", 500, "raised", tools.EndedWithError},
		{"preset: python", 500, "returned", tools.EndedWithBadResult},
		{"preset: python", 500, "limit", tools.EndedByTimeout},
		{"preset: python", 500, "", ""},
		{"preset: none", 500, "raised", tools.EndedWithError},
		{"preset: none", 502, "", ""},
	} {
		r := serve(t, says(c.status, `{}`, "Leasehold-Ended", c.header))
		got := call(t, tool(t, yamlf("{url: %q, timeout: 10m, %s}", r.URL, c.settings)), request(`{}`))
		if got.Kind != tools.Unknown || got.Ended != c.ended {
			t.Errorf("%+v: %s, ended %q", c, got.Kind, got.Ended)
		}
	}
}

func TestRepeatablePythonToolSaysWhatMayStillAct(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		repeatable    bool
		ended, marked string
		want          tools.Ending
		unanswered    bool
	}{
		{true, "raised", "Leasehold-Unanswered", tools.EndedWithError, true},
		{true, "limit", "Leasehold-Still-Running", tools.EndedWithoutStop, false},
		{false, "limit", "Leasehold-Still-Running", tools.EndedByTimeout, false},
	} {
		r := serve(t, says(500, `{}`, "Leasehold-Ended", c.ended, c.marked, "1"))
		got := call(t, tool(t, yamlf("{url: %q, preset: python, capabilities: {repeatable: %t}}", r.URL, c.repeatable)), request(`{}`))
		if got.Ended != c.want || got.Unanswered != c.unanswered {
			t.Errorf("%+v: ended %q, unanswered %t", c, got.Ended, got.Unanswered)
		}
	}
}

func TestStripeIsRepeatableWhereItHonoursItsKey(t *testing.T) {
	t.Parallel()
	for settings, want := range map[string]bool{
		"capabilities: {max_request: 1m}":                    true,
		"capabilities: {max_request: 1m, repeatable: false}": false,
		"capabilities: {max_request: 1m}, method: DELETE":    false,
	} {
		if got := tool(t, yamlf("{url: 'http://127.0.0.1:1/v1/x', preset: stripe, body: 'a=1', %s}", settings)).Capabilities.Repeatable; got != want {
			t.Errorf("%s: repeatable is %t", settings, got)
		}
	}
}
