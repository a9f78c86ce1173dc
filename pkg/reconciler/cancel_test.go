//go:build ci

package reconciler_test

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
)

// cancellable adds cancellation at url to a tool's capabilities and configuration.
func cancellable(c tools.Capabilities, url string) (tools.Capabilities, func(*httptool.Config)) {
	c.Cancel, c.OnCancel = true, tools.OnCancelCancel
	return c, func(cfg *httptool.Config) {
		cfg.Cancel = &httptool.Cancel{URL: url, Answers: []httptool.Rule{
			{Pointer: "/state", In: []string{"cancelled"}, Means: string(tools.Rejected)},
			{Pointer: "/state", In: []string{"done"}, Means: string(tools.Succeeded)},
		}}
	}
}

func TestCancelledRunCancelsOperationAtTool(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		capabilities tools.Capabilities
		// responses lists the tool's status codes in order. The last one repeats. A 0 closes the
		// connection after the request was read.
		responses []int
		state     string
		want      protocol.OperationStatus
	}{
		"cancelled":            {unkeyed(), []int{200}, "cancelled", protocol.OperationFailedFinal},
		"already done":         {unkeyed(), []int{200}, "done", protocol.OperationSucceeded},
		"first response lost":  {unkeyed(), []int{0, 200}, "cancelled", protocol.OperationFailedFinal},
		"in progress at first": {unkeyed(), []int{202, 202, 200}, "cancelled", protocol.OperationFailedFinal},
		"throttled at first":   {keyed(), []int{429, 503, 200}, "cancelled", protocol.OperationFailedFinal},
		"after an empty query": {queried(), []int{200}, "cancelled", protocol.OperationFailedFinal},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			var cancels atomic.Int64
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				n := int(cancels.Add(1)) - 1
				switch status := tc.responses[min(n, len(tc.responses)-1)]; status {
				case 0:
					panic(http.ErrAbortHandler)
				case http.StatusOK:
					w.Header().Set("Content-Type", "application/json")
					_, _ = w.Write([]byte(`{"id":"r-1","state":"` + tc.state + `"}`))
				default:
					w.WriteHeader(status)
				}
			}))
			t.Cleanup(server.Close)
			capabilities, change := cancellable(tc.capabilities, server.URL+"/cancel")
			id := b.unknownOperation(t, "pay", capabilities, tools.Unknown, false)
			b.Cancel(id)
			ledgertest.Run(t, b.reconciler(t, withShortClaims(), nil, b.tool(t, "pay", capabilities, 4, change)))
			b.awaitStatus(id, tc.want)
			if b.remote.Arrivals(id) != 0 {
				t.Errorf("sent %d times", b.remote.Arrivals(id))
			}
			if got := int(cancels.Load()); got != len(tc.responses) {
				t.Errorf("%d cancellation requests, want %d", got, len(tc.responses))
			}
			if b.Column(id, "resolved_by") != "cancel" || b.Column(id, "attempts") != "1" {
				t.Errorf("resolved by %s after %s attempts", b.Column(id, "resolved_by"), b.Column(id, "attempts"))
			}
		})
	}
}

func TestJobOfARunWithKeptEffectsIsFollowedToItsEnd(t *testing.T) {
	t.Parallel()
	b := setup(t)
	var cancels, polls atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/cancel" {
			cancels.Add(1)
		} else if polls.Add(1) < 3 {
			w.WriteHeader(http.StatusAccepted)
		}
		_, _ = w.Write([]byte(`{"id":"r-1"}`))
	}))
	t.Cleanup(server.Close)
	capabilities, change := cancellable(queried(), server.URL+"/cancel")
	id := b.unknownOperation(t, "pay", capabilities, tools.InProgress, false)
	if _, err := b.Operator.CancelKeepingEffects(t.Context(), "task-1", store.Actor{Name: "ann", Reason: "in use"}); err != nil {
		t.Fatal(err)
	}
	ledgertest.Run(t, b.reconciler(t, fast(), nil, b.tool(t, "pay", capabilities, 4, func(cfg *httptool.Config) {
		change(cfg)
		cfg.Query.URL = server.URL + "/jobs/1"
	})))
	b.finalOrFlagged(id)
	if cancels.Load() != 0 || b.Status(id) != protocol.OperationSucceeded {
		t.Errorf("the call is %s after %d cancellations: %s", b.Status(id), cancels.Load(), b.Column(id, "attention"))
	}
}

func TestOperationOfLiveRunIsNotCancelled(t *testing.T) {
	t.Parallel()
	b := setup(t)
	var cancels atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { cancels.Add(1) }))
	t.Cleanup(server.Close)
	capabilities, change := cancellable(unkeyed(), server.URL)
	id := b.unknownOperation(t, "pay", capabilities, tools.Unknown, false)
	ledgertest.Run(t, b.reconciler(t, fast(), nil, b.tool(t, "pay", capabilities, 4, change)))
	b.awaitReview(id)
	if cancels.Load() != 0 || b.Status(id) != protocol.OperationUnknown {
		t.Errorf("asked %d times, %s", cancels.Load(), b.Status(id))
	}
}
