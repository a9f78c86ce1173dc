//go:build ci && !race

package cli_test

import (
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
)

// test/querymodes runs this in each mode. TestEveryCommandAndRouteHasACostCase keeps the cases complete.
func TestCommandsAndRoutesWorkInTheExecMode(t *testing.T) {
	t.Parallel()
	m := newMeter(t, os.Getenv(pgtest.EnvExecMode))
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
}
