package reconciler_test

import (
	"testing"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestLookupCoversTheOtherVersionsOfACall(t *testing.T) {
	t.Parallel()
	b := setup(t)
	by := store.Actor{Name: "ann", Reason: "a test"}
	proof := queried()
	proof.AbsenceIsProof = true
	// raise returns the third version of a call, whose first two were not sent according to the ledger.
	raise := func(id protocol.OperationID) protocol.OperationID {
		for _, request := range []string{`{"amount":2}`, `{"amount":3}`} {
			var err error
			id, err = b.Operator.AmendOperation(t.Context(), store.Amendment{
				OperationID: id, Digest: b.Column(id, "request_digest"), Request: []byte(request), Actor: by,
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		return id
	}
	calls := b.Plan("pay", proof, `{"amount":1}`)
	b.remote.AddLostResponse(calls[0])
	found, absent := raise(calls[0]), raise(b.Plan("pay", proof, `{"amount":1}`)[0])
	// The lost history has proven this call absent, and made it again.
	madeAgain := b.Plan("pay", proof, `{"amount":1}`)[0]
	b.remote.AddLostResponse(madeAgain[:len(madeAgain)-1] + "2")

	b.Exec(`UPDATE leasehold.database_gate SET state = 'closed'`)
	if _, err := b.Operator.AcknowledgeFailover(t.Context(), store.Acknowledgement{Seen: 1, Next: 2, Lost: true, LookUp: true, By: by}); err != nil {
		t.Fatal(err)
	}
	recovery := dbquery.RecoveryOn(b.Operator.Pool())
	if err := recovery.RecordAudit(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	ledgertest.Run(t, b.reconciler(t, fast(), nil, b.tool(t, "pay", proof, 4, nil)))
	b.Until("the calls are looked up", func() bool {
		return b.Text(`SELECT count(*)::text FROM leasehold.operation_holds WHERE reason = 'lookup'`) == "0"
	})
	for id, want := range map[protocol.OperationID]string{found: "other version", madeAgain: "other version", absent: "not found"} {
		if got := b.Text(`SELECT finding FROM leasehold.recovery_questions(NULL) WHERE subject = $1`, string(id)); got != want {
			t.Errorf("the finding of %s is %q, want %q", id, got, want)
		}
	}
}
