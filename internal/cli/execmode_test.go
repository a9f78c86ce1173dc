//go:build full && !race

package cli_test

import (
	"net/http"
	"strings"
	"testing"
)

// These modes are for connection poolers. In the first two, the server does not tell the client the
// types of the parameters. TestEveryCommandAndRouteHasACostCase keeps the cases complete.
func TestCommandsAndRoutesWorkInEachDocumentedExecMode(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"exec", "simple_protocol", "cache_describe"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			m := newMeter(t, mode)
			m.addOpenWork()
			m.AddHistory(1, 600)
			for _, c := range costCases {
				request, _, _ := strings.Cut(c, " => ")
				if status, output := m.send(m.values.Replace(request)); status != http.StatusOK {
					t.Errorf("%s: status %d\n%.300s", request, status, output)
				}
			}
			for _, a := range actions {
				if status, output, _ := m.perform("cli", a); status != a.status {
					t.Errorf("%s: status %d, want %d\n%.300s", a.name, status, a.status, output)
				}
			}
			for _, request := range []string{"archive run --after 1h", "archive purge --after 1h"} {
				if status, output := m.send(request); status != http.StatusOK {
					t.Errorf("%s: status %d\n%.300s", request, status, output)
				}
			}
		})
	}
}
