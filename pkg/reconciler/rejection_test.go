//go:build ci

package reconciler_test

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/test/lab"
)

// decliner rejects every call.
type decliner struct{ replayed bool }

func (d decliner) Call(context.Context, tools.Request) tools.Outcome {
	return tools.Outcome{Kind: tools.Rejected, Replayed: d.replayed, Detail: "declined", Result: json.RawMessage(`"declined"`)}
}

func TestRejectedResendFailsOperationOnlyIfItCoversEveryAttempt(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		first                        tools.Kind
		replayed, keyFirst, readOnly bool
		want                         protocol.OperationStatus
	}{
		"first response lost":  {first: tools.Unknown, want: protocol.OperationUnknown},
		"first call throttled": {first: tools.NotExecuted, want: protocol.OperationFailedFinal},
		"replayed":             {first: tools.Unknown, replayed: true, want: protocol.OperationFailedFinal},
		"key checked first":    {first: tools.Unknown, keyFirst: true, want: protocol.OperationFailedFinal},
		"read-only":            {first: tools.Unknown, readOnly: true, want: protocol.OperationFailedFinal},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b, c := setup(t), keyed()
			c.KeyCheckedFirst, c.ReadOnly = tc.keyFirst, tc.readOnly
			id := b.unknownOperation(t, "pay", c, tc.first, false)
			ledgertest.Run(t, b.reconciler(t, fast(), nil, tools.Tool{Name: "pay", Adapter: decliner{tc.replayed}, Capabilities: c, Slots: 1}))
			b.finalOrFlagged(id)
			if b.Status(id) != tc.want || b.Column(id, "attempts") != "2" {
				t.Errorf("%s after %s attempts, want %s after 2", b.Status(id), b.Column(id, "attempts"), tc.want)
			}
			if kept := b.Text(`SELECT string_agg(evidence::text, '') FROM leasehold.operation_journal`); !strings.Contains(kept, "declined") {
				t.Errorf("the rejection is not in the journal: %s", kept)
			}
		})
	}
}

func TestRejectedResendAndEmptyQueryDoNotProveAbsence(t *testing.T) {
	t.Parallel()
	b, c := setup(t), keyed()
	c.Query = true
	id := b.unknownOperation(t, "pay", c, tools.Unknown, true)
	b.respondWith(http.StatusBadRequest)
	b.remote.Change(func(f *lab.Tool) {
		f.Lookup = func(w http.ResponseWriter, _ protocol.OperationID) bool {
			w.WriteHeader(http.StatusNotFound)
			return true
		}
	})
	cfg := withShortClaims()
	cfg.RetryCap = cfg.RetryBase
	ledgertest.Run(t, b.reconciler(t, cfg, nil, b.tool(t, "pay", c, 1, nil)))
	b.finalOrFlagged(id)
	if s := b.Status(id); s != protocol.OperationUnknown {
		t.Fatalf("%s although the effect exists", s)
	}
	b.remote.Change(func(f *lab.Tool) { f.Lookup = nil })
	b.awaitStatus(id, protocol.OperationSucceeded)
}
