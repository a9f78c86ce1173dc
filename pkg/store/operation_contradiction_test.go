package store_test

import (
	"errors"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestContradictionIsListedUntilAcknowledged(t *testing.T) {
	t.Parallel()
	b := setup(t)
	c, _ := b.decided()
	id := c.Claim.OperationID
	b.respondLate(c, protocol.OperationSucceeded)

	contradicted := store.OperationFilter{Contradicted: true}
	if n, m := b.listed(contradicted), b.stats().Contradictions; n != 1 || m != 1 {
		t.Errorf("%d are listed as contradicted, and %d measured", n, m)
	}
	by := store.Actor{Name: "ann", Reason: "refunded by hand"}
	if _, err := b.operator.AcknowledgeContradiction(b.ctx, id, store.Actor{Name: "ann"}); !errors.Is(err, protocol.ErrInvalid) {
		t.Errorf("without a reason: %v", err)
	}
	if n, err := b.operator.AcknowledgeContradiction(b.ctx, id, by); err != nil || n != 1 {
		t.Errorf("acknowledged %d: %v", n, err)
	}
	if _, err := b.operator.AcknowledgeContradiction(b.ctx, id, by); !errors.Is(err, protocol.ErrNotAllowed) {
		t.Errorf("acknowledged twice: %v", err)
	}
	if _, err := b.operator.AcknowledgeContradiction(b.ctx, "default/none", by); !errors.Is(err, protocol.ErrNotFound) {
		t.Errorf("of no operation: %v", err)
	}
	if n, m := b.listed(contradicted), b.stats().Contradictions; n != 0 || m != 0 || b.status(id) != "failed_final" {
		t.Errorf("%d are listed, %d measured, and the operation is %s", n, m, b.status(id))
	}
}
