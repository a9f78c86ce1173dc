package reconciler_test

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
)

// cancellable makes tools whose operations can be given up at url.
func cancellable(c tools.Capabilities, url string) (tools.Capabilities, func(*httptool.Config)) {
	c.Cancel, c.OnCancel = true, tools.OnCancelCancel
	return c, func(cfg *httptool.Config) {
		cfg.Cancel = &httptool.Cancel{URL: url, Answers: []httptool.Rule{
			{Pointer: "/state", In: []string{"cancelled"}, Means: string(tools.Rejected)},
			{Pointer: "/state", In: []string{"done"}, Means: string(tools.Succeeded)},
		}}
	}
}

func TestOfACancelledRunTheToolIsAskedToGiveTheOperationUp(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		promise tools.Capabilities
		// answers are the tool's, the last one for all that come after; a 0 cuts
		// the connection after the request was read.
		answers []int
		state   string
		want    protocol.OperationStatus
	}{
		"and does":                            {unkeyed(), []int{200}, "cancelled", protocol.OperationFailedFinal},
		"and it is too late":                  {unkeyed(), []int{200}, "done", protocol.OperationSucceeded},
		"and the first answer is lost":        {unkeyed(), []int{0, 200}, "cancelled", protocol.OperationFailedFinal},
		"and is only at work at first":        {unkeyed(), []int{202, 202, 200}, "cancelled", protocol.OperationFailedFinal},
		"and is throttled at first":           {keyed(), []int{429, 503, 200}, "cancelled", protocol.OperationFailedFinal},
		"after it was asked and did not find": {queried(), []int{200}, "cancelled", protocol.OperationFailedFinal},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			var asked atomic.Int64
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				n := int(asked.Add(1)) - 1
				switch status := tc.answers[min(n, len(tc.answers)-1)]; status {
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
			promise, change := cancellable(tc.promise, server.URL+"/cancel")
			id := b.doubt(t, "pay", promise, tools.Unknown, false)
			b.Cancel(id)
			ledgertest.Run(t, b.reconciler(t, fast(), nil, b.remote.Tool(t, "pay", promise, 4, change)))
			b.becomes(id, tc.want)
			if b.remote.Arrivals(id) != 0 {
				t.Errorf("sent %d times", b.remote.Arrivals(id))
			}
			if got := int(asked.Load()); got != len(tc.answers) {
				t.Errorf("asked %d times to give it up, want %d", got, len(tc.answers))
			}
			if b.Column(id, "resolved_by") != "cancel" || b.Column(id, "attempts") != "1" {
				t.Errorf("resolved by %s after %s attempts", b.Column(id, "resolved_by"), b.Column(id, "attempts"))
			}
		})
	}
}

func TestARunThatIsLiveKeepsItsOperations(t *testing.T) {
	t.Parallel()
	b := setup(t)
	var asked atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { asked.Add(1) }))
	t.Cleanup(server.Close)
	promise, change := cancellable(unkeyed(), server.URL)
	id := b.doubt(t, "pay", promise, tools.Unknown, false)
	ledgertest.Run(t, b.reconciler(t, fast(), nil, b.remote.Tool(t, "pay", promise, 4, change)))
	b.Until("the call for a person", func() bool { return b.Column(id, "attention") != "null" })
	if asked.Load() != 0 || b.Status(id) != protocol.OperationUnknown {
		t.Errorf("asked %d times, %s", asked.Load(), b.Status(id))
	}
}
