//go:build ci

package resend_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/e2e/internal/resendtest"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// window is the max_request of the tools for which a test waits. Those that must not be waited for have an hour.
const window = 4 * time.Second

// Each step gets the statuses that its request lists, and then succeeds.
func TestOnlyWhatALateAttemptCouldSpoilWaitsForIt(t *testing.T) {
	t.Parallel()
	const key, short, long = "class: idempotency_key, retention: 24h, ", "max_request: 4s", "max_request: 1h"
	w, service := labtest.New(t, &programs), lab.NewTool(t)
	service.Change(func(f *lab.Tool) {
		f.Arrived = func(a *lab.Arrival) {
			var request struct{ Statuses []int }
			if json.Unmarshal(a.Body, &request) == nil && a.N <= len(request.Statuses) {
				a.Respond(request.Statuses[a.N-1], `{"message": "no"}`)
			}
		}
	})
	cases := []struct {
		name, capabilities string
		statuses           []int
		// next is the second step's tool, if that is not the first one's. rejects makes it fail, which undoes the first.
		next    string
		rejects bool
		// waiter is the request that must come a window after the first, or empty.
		waiter   string
		status   protocol.RunStatus
		requests string
	}{
		{"an error holds up nothing", "repeatable: true, " + long, []int{503, 500}, "", false, "", protocol.RunSucceeded, "a a a b"},
		{"a key makes a timeout harmless", key + "repeatable: true, " + long, []int{504}, "", false, "", protocol.RunSucceeded, "a a b"},
		{"the next step waits for a timeout", "repeatable: true, " + short, []int{504, 503}, "other", false, "b", protocol.RunSucceeded, "a a a b"},
		{"the resource waits for an error", "repeatable: true, resource_key: /host, " + short, []int{503}, "", false, "b", protocol.RunSucceeded, "a a b"},
		{"the undo waits for an error", "repeatable: true, " + short, []int{503}, "other", true, "undo", protocol.RunFailed, "a a b undo"},
		{"a rejection is asked again", key + "key_checked_first: true, repeatable: true, " + short, []int{503, 400, 400}, "", false, "a", protocol.RunFailed, "a a a"},
		{"any other key waits for max_request", key + short, []int{503}, "other", false, "b", protocol.RunSucceeded, "a a b"},
	}
	tools := map[string]string{"other": "capabilities: {class: none}"}
	for i, c := range cases {
		tools[fmt.Sprint("tool", i)] = "timeout: 4s, connect_timeout: 2s, capabilities: {" + c.capabilities + "}"
	}
	resendtest.Start(w, service, 1, tools)

	for i, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			tool, next, outcome := fmt.Sprint("tool", i), c.next, "[]"
			if next == "" {
				next = tool
			}
			if c.rejects {
				outcome = "[400]"
			}
			statuses, _ := json.Marshal(c.statuses)
			name := fmt.Sprintf(`"case": %d, "host": "db", "name"`, i)
			run := w.Submit(store.NewTask{Input: fmt.Appendf(nil, `{"steps": [
				{"id": "a", "tool": %q, "request": {%[3]s: "a", "statuses": %[4]s}, "compensate": {"tool": "other", "request": {%[3]s: "undo"}}},
				{"id": "b", "tool": %[2]q, "needs": ["a"], "request": {%[3]s: "b", "statuses": %[5]s}}]}`, tool, next, name, statuses, outcome)})
			t.Parallel()
			w.UntilRun(run, c.status)
			var names []string
			var times []time.Time
			w.Until("the requests "+c.requests, func() bool {
				names, times = nil, nil
				for _, a := range service.All() {
					var request struct {
						Case int
						Name string
					}
					if json.Unmarshal(a.Body, &request) == nil && request.Case == i {
						names, times = append(names, request.Name), append(times, a.At)
					}
				}
				return len(names) >= len(strings.Fields(c.requests))
			})
			if got := strings.Join(names, " "); got != c.requests {
				t.Fatalf("the service got %q, want %q", got, c.requests)
			}
			if gap := times[len(times)-1].Sub(times[0]); c.waiter != "" && (gap < window || gap > time.Minute) {
				t.Errorf("%s came %s after the first request; it must wait for max_request, and not for the claim", c.waiter, gap)
			}
		})
	}
}

func TestShortOutageGetsNoFlood(t *testing.T) {
	t.Parallel()
	resendtest.CheckOutage(t, &programs, 100, 10*time.Second, http.StatusServiceUnavailable)
}

func TestToolWhoseResendsSucceedIsNotKeptPaused(t *testing.T) {
	t.Parallel()
	const calls = 300
	w, service := labtest.New(t, &programs), lab.NewTool(t)
	service.Change(func(f *lab.Tool) {
		f.Arrived = func(a *lab.Arrival) {
			if a.N == 1 {
				a.Respond(http.StatusServiceUnavailable, "")
			}
		}
	})
	resendtest.Start(w, service, 1, map[string]string{"put": "capabilities: {repeatable: true}"})
	began := time.Now()
	w.SubmitAll(slices.Repeat([]store.NewTask{{Input: lab.Chain("put", 1)}}, calls)...)
	// With a pause after every few calls, this would take half an hour.
	w.Within(2*lab.Limit, 250*time.Millisecond, "every call has succeeded", func() bool {
		return w.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE status = 'succeeded'`) == calls
	})
	t.Logf("%d calls took %s", calls, time.Since(began).Round(100*time.Millisecond))
}
