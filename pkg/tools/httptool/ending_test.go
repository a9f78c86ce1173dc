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
