//go:build ci

package reconciler_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
	"github.com/leasehold/leasehold/test/lab"
)

// accepted creates an operation that its tool has accepted. address is the polling address from the
// tool's response.
func (b bundle) accepted(t *testing.T, tool string, c tools.Capabilities, address string) protocol.OperationID {
	t.Helper()
	id := b.Plan(tool, c, `{"amount":1}`)[0]
	claim := b.claim(t, tool, time.Minute)
	out, err := b.Dispatcher.CompleteOperations(t.Context(), []store.OperationResult{{
		Claim: claim.Claim, Call: protocol.NewCallID(), Digest: claim.Digest, Status: protocol.OperationUnknown,
		Basis: string(tools.InProgress), RemoteID: address,
	}})
	if err != nil || out[0].Err != nil {
		t.Fatalf("mark accepted: %v %+v", err, out)
	}
	return id
}

func polls(c *httptool.Config) { c.Poll = &httptool.Poll{} }

// A tool of class none cannot be queried by operation id. It is still polled at the address from
// its response, and its Retry-After is respected.
func TestAcceptedOperationIsPolledAtReturnedAddress(t *testing.T) {
	t.Parallel()
	b := setup(t)
	c := unkeyed()
	c.Polls = true
	id := b.accepted(t, "render", c, b.remote.URL+"/effects")
	b.remote.AddLostResponse(id)
	b.remote.Change(func(f *lab.Tool) {
		f.Lookup = func(w http.ResponseWriter, id protocol.OperationID) bool {
			if b.remote.Queries(id) > 2 {
				return false
			}
			w.Header().Set("Retry-After", "1")
			w.WriteHeader(http.StatusAccepted)
			return true
		}
	})
	ledgertest.Run(t, b.reconciler(t, fast(), nil, b.tool(t, "render", c, 4, polls)))
	b.awaitStatus(id, protocol.OperationSucceeded)
	if by, remote := b.Column(id, "resolved_by"), b.Column(id, "remote_id"); by != "query" || remote != "r-"+string(id) {
		t.Errorf("resolved by %q as %q", by, remote)
	}
	asked := b.remote.QueryTimes()
	if len(asked) != 3 || b.remote.Arrivals(id) != 1 { // Seed counts as the one arrival
		t.Fatalf("%d queries, %d calls", len(asked), b.remote.Arrivals(id))
	}
	for i := 1; i < len(asked); i++ {
		if gap := asked[i].Sub(asked[i-1]); gap < time.Second {
			t.Errorf("asked again after %s, despite Retry-After: 1", gap)
		}
	}
}

// The tool has forgotten the request. That proves nothing, and no further evidence will arrive.
func TestMissingPollAddressNeedsManualReview(t *testing.T) {
	t.Parallel()
	b := setup(t)
	c := unkeyed()
	c.Polls = true
	id := b.accepted(t, "render", c, b.remote.URL+"/effects")
	ledgertest.Run(t, b.reconciler(t, fast(), nil, b.tool(t, "render", c, 4, polls)))
	b.awaitReview(id)
	if b.Status(id) != protocol.OperationUnknown || b.remote.Arrivals(id) != 0 {
		t.Errorf("%s after %d calls", b.Status(id), b.remote.Arrivals(id))
	}
}
