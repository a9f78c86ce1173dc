package console_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestPageShowsHowLongACallHasRun(t *testing.T) {
	t.Parallel()
	s := setup(t)
	id := s.Plan("render", unkeyed, `{}`)[0]
	page := "/operations/" + string(id)
	slot := map[string]int{"render": 1}
	claims, err := s.Dispatcher.ClaimOperations(t.Context(), store.ClaimRequest{Owner: protocol.NewOwner(), Slots: slot, TTL: 610 * time.Second})
	s.check(err)
	s.expect("vera", page, "running for ", "waits at most 10 min 10 s")

	_, err = s.Dispatcher.CompleteOperations(t.Context(), []store.OperationResult{{
		Claim: claims[0].Claim, Call: protocol.NewCallID(), Digest: claims[0].Digest, Status: protocol.OperationUnknown, Basis: "not_sent",
	}})
	s.check(err)
	taken, err := s.Reconciler.TakeDoubts(t.Context(), protocol.NewOwner(), slot, time.Minute)
	s.check(err)
	s.expect("vera", page, "!running for ")

	_, err = s.Reconciler.GrantResend(t.Context(), taken[0].Claim, protocol.NewCallID(), 5*time.Minute)
	s.check(err)
	s.expect("vera", page, "running for ", "waits at most 5 min 0 s")
}

func TestCauseOfAFailingReadNamesAttempts(t *testing.T) {
	t.Parallel()
	s := setup(t)
	read := unkeyed
	read.ReadOnly = true
	id := s.respond(read, nil, http.StatusInternalServerError, "no such customer")
	s.untilPageSays("/runs/"+runOf(t, id), "the tool reported an error", "no such customer", "capabilities.attempts")
}
