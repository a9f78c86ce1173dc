package dispatcher_test

import (
	"slices"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
)

func TestResultsShareTransactionWithNextClaim(t *testing.T) {
	t.Parallel()
	b, c := setup(t), keyed()
	c.ResourceKey = "/account"
	ids := b.Plan("pay", c, slices.Repeat([]string{`{"account":"a"}`}, 30)...)
	ledgertest.Run(t, b.dispatcher(t, neverPolls(), b.Dispatcher, b.tool(t, "pay", keyed(), 4, nil)))
	b.allSucceed(ids)
	shared := b.Text(`SELECT count(*)::text FROM leasehold.operation_journal r
		JOIN leasehold.operation_journal c ON c.xmin = r.xmin AND c.kind = 'claim' WHERE r.kind = 'result'`)
	if shared == "0" {
		t.Error("no result shared a transaction with a claim")
	}
	// A few are expected at the start and the end.
	if n := b.events.emptyClaims.Load(); n > 10 {
		t.Errorf("%d claims found nothing during %d calls", n, len(ids))
	}
}
