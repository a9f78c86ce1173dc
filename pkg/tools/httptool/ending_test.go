package httptool_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
)

func TestOnlyTheToolItselfEndsACallWithAnError(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		settings   string
		status     int
		header     string
		ended      tools.Ending
		maxRequest time.Duration
	}{
		{"preset: python", 500, "raised", tools.EndedWithError, time.Minute},
		{"preset: python, capabilities: {max_request: 1h}", 500, "raised", tools.EndedWithError, time.Hour},
		{"preset: python", 500, "returned", tools.EndedWithBadResult, time.Minute},
		{"preset: python", 500, "limit", tools.EndedByTimeout, 0},
		{"preset: python", 500, "", "", 0},
		{"preset: none", 500, "raised", tools.EndedWithError, 0},
		{"preset: none", 502, "", "", 0},
	} {
		r := serve(t, says(c.status, `{}`, "Leasehold-Ended", c.header))
		got := call(t, tool(t, yamlf("{url: %q, timeout: 10m, %s}", r.URL, c.settings)), request(`{}`))
		if got.Kind != tools.Unknown || got.Ended != c.ended || got.MaxRequest != c.maxRequest {
			t.Errorf("%+v: %s, ended %q, acts for %s", c, got.Kind, got.Ended, got.MaxRequest)
		}
	}
}

func TestFunctionThatLeavesWorkRunningKeepsItsMaxRequest(t *testing.T) {
	t.Parallel()
	r := serve(t, says(500, `{}`, "Leasehold-Ended", "raised", "Leasehold-Leftovers", "1"))
	got := call(t, tool(t, yamlf("{url: %q, timeout: 10m, preset: python}", r.URL)), request(`{}`))
	if got.Ended != tools.EndedWithError || got.MaxRequest != 0 {
		t.Errorf("ended %q, acts for %s", got.Ended, got.MaxRequest)
	}
}
