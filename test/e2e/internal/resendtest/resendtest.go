// Package resendtest runs repeatable calls on the stock programs.
package resendtest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// Start runs the three programs with default settings. tools has the config section of each HTTP tool, without its URL.
func Start(w *lab.World, service *lab.Tool, reconcilers int, tools map[string]string) {
	var settings strings.Builder
	settings.WriteString("http: {listen: '127.0.0.1:0'}\ntools:\n")
	for name, config := range tools {
		fmt.Fprintf(&settings, "  - {name: %s, kind: http, config: {url: %q, %s}}\n", name, service.URL+"/effects", config)
	}
	file := lab.WithFile(w.File(settings.String()))
	for range reconcilers {
		w.Start("reconciler", file).Ready()
	}
	w.Start("worker", file).Ready()
	w.Start("dispatcher", file).Ready()
}

// CheckOutage makes a service respond with status to every request for a while, during which it is due to get these calls.
func CheckOutage(t *testing.T, programs *lab.Programs, calls int, outage time.Duration, status int) {
	t.Helper()
	const reconcilers = 2
	w, service := labtest.New(t, programs), lab.NewTool(t)
	Start(w, service, reconcilers, map[string]string{"put": "capabilities: {repeatable: true}"})
	back := time.Now().Add(outage)
	service.Change(func(f *lab.Tool) {
		f.Arrived = func(a *lab.Arrival) {
			if a.At.Before(back) {
				a.Respond(status, "")
			}
		}
	})
	w.SubmitAll(slices.Repeat([]store.NewTask{{Input: lab.Chain("put", 1)}}, calls)...)
	w.Within(outage+3*lab.Limit, 250*time.Millisecond, "every call has succeeded", func() bool {
		if n := w.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE attention IS NOT NULL`); n > 0 {
			t.Fatalf("%d calls need an operator", n)
		}
		return w.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE status = 'succeeded'`) == int64(calls)
	})

	requests := service.All()
	during := slices.IndexFunc(requests, func(a lab.Arrival) bool { return !a.At.Before(back) })
	t.Logf("%d requests during the outage, and %d after it; all calls had succeeded %s later", during, len(requests)-during, time.Since(back).Round(time.Second))
	// The first calls fill a dispatcher's slots before it can notice. After them, probes come ever more rarely.
	if most := 100 + int(outage/(10*time.Second)); during > most {
		t.Errorf("the service got %d requests while it was down, want at most %d", during, most)
	}
	if after := len(requests) - during; after != calls {
		t.Errorf("the service got %d requests afterwards, for %d calls", after, calls)
	}
	w.Leasehold(w.AsOperator(), "doctor").Must(t)
}
