//go:build ci

package store_test

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestAuthorizeResendAllowsExactlyOneResend(t *testing.T) {
	t.Parallel()
	b := setup(t)
	for _, c := range []struct {
		name, capabilities string
		live, duplicate    bool
		authorized         bool
	}{
		{"a key, of a run that has ended", keyed, false, false, true},
		{"class none, duplicate not accepted", promiseless, true, false, false},
		{"class none, duplicate accepted", promiseless, true, true, true},
		{"class none, of a run that has ended", promiseless, false, true, true},
		{"a key past its retention", `{"class":"idempotency_key","retention_ms":1,"max_request_ms":0}`, true, false, false},
		{"a key past its retention, duplicate accepted", `{"class":"idempotency_key","retention_ms":1,"max_request_ms":0}`, true, true, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			d, sent, _ := b.forPerson(c.capabilities, c.live)
			id := d.Claim.OperationID
			err := b.operator.AuthorizeResend(b.ctx, id, d.Claim.Revision, c.duplicate, ada)
			if c.authorized != (err == nil) || err != nil && !errors.Is(err, protocol.ErrNotAllowed) {
				t.Fatalf("authorised: %v", err)
			}
			if err != nil {
				return
			}
			d = b.take(sent.Tool)
			if !d.Authorized {
				t.Fatalf("unknown operation %+v", d)
			}
			claim := b.grantResend(d, 10*time.Millisecond)
			if err := b.conclude(resolutionOf(d, claim, protocol.OperationUnknown, "", "unknown")); err != nil {
				t.Fatal(err)
			}
			b.awaitLastSender(id)
			d = b.take(sent.Tool)
			if d.Authorized {
				t.Error("the authorization allows a second resend")
			}
			if !c.live || c.duplicate {
				if _, err := b.reconciler.GrantResend(b.ctx, d.Claim, protocol.NewCallID(), time.Second); !errors.Is(err, protocol.ErrNotAllowed) {
					t.Errorf("a second grant: %v", err)
				}
			}
			b.sendToReview(d)
		})
	}
	b.requireHealthy()
}

func TestCancelEndsAnEarlierAuthorization(t *testing.T) {
	t.Parallel()
	b := setup(t)
	for _, c := range []struct {
		cancelFirst, sent bool
	}{{false, false}, {true, true}} {
		h, sent, _ := b.expiredClaim(promiseless)
		if c.cancelFirst {
			b.cancel(h.lease.RunID)
		}
		id := sent.Claim.OperationID
		b.noError(b.operator.AuthorizeResend(b.ctx, id, b.shown(id).Revision, true, ada))
		if !c.cancelFirst {
			b.cancel(h.lease.RunID)
		}
		if _, err := b.reconciler.GrantResend(b.ctx, b.take(sent.Tool).Claim, protocol.NewCallID(), ttl); (err == nil) != c.sent {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestAuthorizeResendRejectsUnsafeOrInvalidRequests(t *testing.T) {
	t.Parallel()
	b := setup(t)
	refused := func(name string, id protocol.OperationID, revision protocol.Revision, by store.Actor, want error, why string) {
		t.Helper()
		err := b.operator.AuthorizeResend(b.ctx, id, revision, true, by)
		if !errors.Is(err, want) || !strings.Contains(err.Error(), why) {
			t.Errorf("%s: %v, want %v because %q", name, err, want, why)
		}
	}
	d, _, _ := b.forPerson(promiseless, true)
	refused("seen at another revision", d.Claim.OperationID, d.Claim.Revision+1, ada, protocol.ErrConflict, "")
	refused("no reason", d.Claim.OperationID, d.Claim.Revision, store.Actor{Name: "ada"}, protocol.ErrInvalid, "reason")
	refused("missing operation", "default/x/y/1", 0, ada, protocol.ErrNotFound, "")

	_, c, _ := b.expiredClaim(promiseless)
	inHand := b.take(c.Tool)
	refused("claimed by a reconciler", inHand.Claim.OperationID, inHand.Claim.Revision, ada, protocol.ErrNotAllowed, "is processing it")

	known, c, _ := b.forPerson(promiseless, true)
	b.respondLate(c, protocol.OperationSucceeded)
	refused("known to exist", known.Claim.OperationID, known.Claim.Revision, ada, protocol.ErrNotAllowed, "known to exist")

	_, sent, _ := b.claimed(promiseless, ttl)
	refused("dispatching", sent.Claim.OperationID, sent.Claim.Revision, ada, protocol.ErrNotAllowed, "not unknown")

	_, c, _ = b.expiredClaim(keyed)
	taken := b.take(c.Tool)
	r := resolutionOf(taken, taken.Claim, protocol.OperationUnknown, "", "key_conflict")
	r.Attention = "another's"
	if err := b.conclude(r); err != nil {
		t.Fatal(err)
	}
	refused("key conflict", taken.Claim.OperationID, taken.Claim.Revision, ada, protocol.ErrNotAllowed, "another request")
}

func TestSettledOperationStaysUnknownButLeavesInboxAndMetrics(t *testing.T) {
	t.Parallel()
	b := setup(t)
	d, c, _ := b.forPerson(promiseless, false)
	id := d.Claim.OperationID
	_, done, _ := b.claimed(keyed, ttl)
	b.finish(done, protocol.OperationSucceeded)
	_, open, _ := b.claimed(keyed, ttl)
	by := store.Settlement{OperationID: id, Revision: d.Claim.Revision, CompensatedBy: done.Claim.OperationID, Actor: ada}
	for name, c := range map[string]struct {
		change func(*store.Settlement)
		want   error
	}{
		"by nothing":                 {func(q *store.Settlement) { q.CompensatedBy = "" }, protocol.ErrInvalid},
		"by two things":              {func(q *store.Settlement) { q.External = "ticket 7" }, protocol.ErrInvalid},
		"by itself":                  {func(q *store.Settlement) { q.CompensatedBy = id }, protocol.ErrNotAllowed},
		"by a dispatching operation": {func(q *store.Settlement) { q.CompensatedBy = open.Claim.OperationID }, protocol.ErrNotAllowed},
		"by a missing operation":     {func(q *store.Settlement) { q.CompensatedBy = "default/x/y/1" }, protocol.ErrNotAllowed},
		"stale revision":             {func(q *store.Settlement) { q.Revision-- }, protocol.ErrConflict},
		"without a reason":           {func(q *store.Settlement) { q.Actor.Reason = "" }, protocol.ErrInvalid},
		"missing operation":          {func(q *store.Settlement) { q.OperationID = "default/x/y/1" }, protocol.ErrNotFound},
	} {
		q := by
		c.change(&q)
		if err := b.operator.SettleOperation(b.ctx, q); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}

	if !b.measured(c.Tool) || b.listed(store.OperationFilter{NeedsPerson: true}) != 1 {
		t.Fatal("the unsettled operation is missing from the metrics or the inbox")
	}
	if err := b.operator.SettleOperation(b.ctx, by); err != nil {
		t.Fatal(err)
	}
	if err := b.operator.SettleOperation(b.ctx, by); !errors.Is(err, protocol.ErrNotAllowed) {
		t.Errorf("settled twice: %v", err)
	}
	if b.status(id) != "unknown" || b.measured(c.Tool) || b.listed(store.OperationFilter{NeedsPerson: true}) != 0 || b.listed(store.OperationFilter{Settled: true}) != 1 {
		t.Errorf("%s, measured %v, for a person %d, settled %d", b.status(id), b.measured(c.Tool),
			b.listed(store.OperationFilter{NeedsPerson: true}), b.listed(store.OperationFilter{Settled: true}))
	}
	if err := b.operator.AuthorizeResend(b.ctx, id, d.Claim.Revision, true, ada); !errors.Is(err, protocol.ErrNotAllowed) {
		t.Errorf("sent again after it was settled: %v", err)
	}
	// A late response still resolves it.
	b.respondLate(c, protocol.OperationSucceeded)
	d = b.take(c.Tool)
	if err := b.conclude(resolutionOf(d, d.Claim, protocol.OperationSucceeded, "late_response", "succeeded")); err != nil || b.status(id) != "succeeded" {
		t.Errorf("%s after an answer: %v", b.status(id), err)
	}
	b.requireHealthy()
}

func TestBulkQuerySchedulesOnlyUnclaimedQueryableOperations(t *testing.T) {
	t.Parallel()
	b := setup(t)
	const asked = `{"class":"operation_query","query":true,"max_request_ms":0}`
	var ids []protocol.OperationID
	var inHand store.Doubt
	for i, capabilities := range []string{asked, asked, promiseless} {
		_, c, _ := b.expiredClaim(capabilities)
		d := b.take(c.Tool)
		if i == 1 {
			inHand = d
		} else {
			b.sendToReview(d)
		}
		ids = append(ids, d.Claim.OperationID)
	}
	_, done, _ := b.claimed(asked, ttl)
	ids = append(ids, done.Claim.OperationID)
	got, err := b.operator.QueryDoubts(b.ctx, ids, "", ada)
	if err != nil || got != (store.Queried{Brought: 1, InHand: 1, NotInDoubt: 1, CannotBeAsked: 1}) {
		t.Fatalf("%+v, %v", got, err)
	}
	due := `SELECT string_agg(operation_id, ' ') FROM leasehold.tool_operations WHERE next_attempt_at <= clock_timestamp()`
	if s := b.text(due); s != string(ids[0]) {
		t.Errorf("due: %s", s)
	}
	// A bulk query skips operations that are already due.
	_, c, _ := b.expiredClaim(asked)
	b.sendToReview(b.take(c.Tool))
	if got, err = b.operator.QueryDoubts(b.ctx, nil, "", ada); err != nil || got.Brought != 1 || got.InHand != 1 || got.CannotBeAsked != 1 || got.Left != 0 {
		t.Errorf("%+v, %v", got, err)
	}
	if _, err := b.operator.QueryDoubts(b.ctx, nil, "", store.Actor{Name: "ada"}); !errors.Is(err, protocol.ErrInvalid) {
		t.Errorf("without a reason: %v", err)
	}
	if err := b.conclude(resolutionOf(inHand, inHand.Claim, protocol.OperationSucceeded, "query", "succeeded")); err != nil {
		t.Errorf("the reconciler lost its claim: %v", err)
	}
}

func TestConcurrentDecisionsHaveOneWinner(t *testing.T) {
	t.Parallel()
	b := setup(t)
	d, _, _ := b.forPerson(promiseless, true)
	var decided atomic.Int64
	var all sync.WaitGroup
	for i := range 10 {
		all.Go(func() {
			status := protocol.OperationFailedFinal
			if i%2 == 0 {
				status = protocol.OperationSucceeded
			}
			_, err := b.operator.DecideOperation(b.ctx, store.Decision{
				OperationID: d.Claim.OperationID, Revision: d.Claim.Revision, Status: status,
				Actor: store.Actor{Name: fmt.Sprintf("person %d", i), Reason: "sure"},
			})
			switch {
			case err == nil:
				decided.Add(1)
			case !errors.Is(err, protocol.ErrTerminal) && !errors.Is(err, protocol.ErrConflict):
				t.Errorf("person %d: %v", i, err)
			}
		})
	}
	all.Wait()
	if decided.Load() != 1 {
		t.Errorf("%d decisions were taken", decided.Load())
	}
	b.requireHealthy()
}

func TestTwoPersonRuleAppliesToResendAndSettle(t *testing.T) {
	t.Parallel()
	b := setup(t)
	bob := store.Actor{Name: "bob", Reason: "so do I"}
	for name, act := range map[string]func(d store.Doubt, by store.Actor) error{
		"re-send": func(d store.Doubt, by store.Actor) error {
			return b.operator.AuthorizeResend(b.ctx, d.Claim.OperationID, d.Claim.Revision, true, by)
		},
		"settlement": func(d store.Doubt, by store.Actor) error {
			return b.operator.SettleOperation(b.ctx, store.Settlement{
				OperationID: d.Claim.OperationID, Revision: d.Claim.Revision, External: "ticket 7", Actor: by,
			})
		},
	} {
		d, _, s := b.forPerson(`{"class":"none","max_request_ms":0,"second_person":true}`, true)
		done := func() string {
			return b.text(`SELECT count(*)::text FROM leasehold.operation_journal WHERE operation_id = $1 AND kind IN ('authorize','settle')`, s.op)
		}
		for _, by := range []store.Actor{ada, ada} {
			if err := act(d, by); !errors.Is(err, protocol.ErrSecondPerson) || done() != "0" {
				t.Errorf("%s by one person: %v, done %s", name, err, done())
			}
		}
		if err := act(d, bob); err != nil || done() != "1" {
			t.Errorf("%s by another: %v, done %s", name, err, done())
		}
	}
	b.requireHealthy()
}
