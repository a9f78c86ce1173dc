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

// measured reports whether the ledger's statistics mention tool.
func (b *bundle) measured(tool string) bool {
	b.t.Helper()
	return strings.Contains(fmt.Sprintf("%+v", b.stats()), tool)
}

// waiting creates an operation that needs approval.
func (b *bundle) waiting() store.OperationView {
	b.t.Helper()
	return b.shown(b.running().plan("pay", b.tool(), approved).ID)
}

func TestAssignIsValidatedListedAndAudited(t *testing.T) {
	t.Parallel()
	b := setup(t)
	o := b.waiting()
	if b.listed(store.OperationFilter{Unassigned: true}) != 1 || b.listed(store.OperationFilter{AssignedTo: "bob"}) != 0 {
		t.Fatal("it is not listed as unassigned")
	}
	to := store.Assignment{OperationID: o.OperationID, Revision: o.Revision, To: "bob", Actor: ann}
	if err := b.operator.AssignOperation(b.ctx, to); err != nil {
		t.Fatal(err)
	}
	if b.listed(store.OperationFilter{Unassigned: true}) != 0 || b.listed(store.OperationFilter{AssignedTo: "bob"}) != 1 {
		t.Error("it is not listed as bob's")
	}
	for name, c := range map[string]struct {
		change func(*store.Assignment)
		want   error
	}{
		"wrong empty assignee": {func(a *store.Assignment) { a.From = "" }, protocol.ErrConflict},
		"wrong assignee":       {func(a *store.Assignment) { a.From = "eve" }, protocol.ErrConflict},
		"wrong revision":       {func(a *store.Assignment) { a.Revision++ }, protocol.ErrConflict},
		"without a reason":     {func(a *store.Assignment) { a.Actor.Reason = "" }, protocol.ErrInvalid},
		"missing operation":    {func(a *store.Assignment) { a.OperationID = "default/x/y/1" }, protocol.ErrNotFound},
		"to too long a name":   {func(a *store.Assignment) { a.To = strings.Repeat("x", 201) }, protocol.ErrInvalid},
	} {
		a := to
		a.From, a.To = "bob", "eve"
		c.change(&a)
		if err := b.operator.AssignOperation(b.ctx, a); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
	back := store.Assignment{OperationID: o.OperationID, Revision: o.Revision, From: "bob", Actor: ann}
	if err := b.operator.AssignOperation(b.ctx, back); err != nil || b.listed(store.OperationFilter{Unassigned: true}) != 1 {
		t.Errorf("given back: %v", err)
	}
	if n := b.text(`SELECT count(*)::text FROM leasehold.audit_log a JOIN leasehold.operation_journal j USING (operation_id)
	  WHERE a.action = 'assign' AND j.kind = 'assign' AND a.created_at >= j.created_at AND a.actor = 'ann'
	    AND a.detail ->> 'assigned_to' IS NOT DISTINCT FROM j.evidence ->> 'assigned_to'`); n != "2" {
		t.Errorf("%s assignments are in audit log and journal", n)
	}
	b.requireHealthy()
}

func TestConcurrentAssignmentsHaveOneWinner(t *testing.T) {
	t.Parallel()
	b := setup(t)
	o := b.waiting()
	var taken atomic.Int64
	var all sync.WaitGroup
	for i := range 10 {
		all.Go(func() {
			err := b.operator.AssignOperation(b.ctx, store.Assignment{
				OperationID: o.OperationID, Revision: o.Revision, To: fmt.Sprintf("person %d", i), Actor: ann,
			})
			switch {
			case err == nil:
				taken.Add(1)
			case !errors.Is(err, protocol.ErrConflict):
				t.Errorf("person %d: %v", i, err)
			}
		})
	}
	all.Wait()
	if taken.Load() != 1 {
		t.Errorf("%d assignments succeeded", taken.Load())
	}
}

func TestSnoozeHidesAnOperationFromTheInboxButNotFromMetrics(t *testing.T) {
	t.Parallel()
	b := setup(t)
	_, c, _ := b.expiredClaim(`{"class":"none","max_request_ms":0}`)
	o := b.shown(c.Claim.OperationID)

	z := store.Snooze{OperationID: o.OperationID, Revision: o.Revision, For: time.Hour, Actor: ann}
	for name, c := range map[string]struct {
		change func(*store.Snooze)
		want   error
	}{
		"for over a week":            {func(z *store.Snooze) { z.For = 169 * time.Hour }, protocol.ErrInvalid},
		"until over a week from now": {func(z *store.Snooze) { z.For, z.Until = 0, time.Now().Add(200*time.Hour) }, protocol.ErrInvalid},
		"until before now":           {func(z *store.Snooze) { z.For, z.Until = 0, time.Now().Add(-time.Hour) }, protocol.ErrInvalid},
		"negative duration":          {func(z *store.Snooze) { z.For = -time.Hour }, protocol.ErrInvalid},
		"no duration or time":        {func(z *store.Snooze) { z.For = 0 }, protocol.ErrInvalid},
		"without a reason":           {func(z *store.Snooze) { z.Actor.Reason = "" }, protocol.ErrInvalid},
		"wrong revision":             {func(z *store.Snooze) { z.Revision++ }, protocol.ErrConflict},
	} {
		bad := z
		c.change(&bad)
		if _, err := b.operator.SnoozeOperation(b.ctx, bad); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
	if _, err := b.operator.SnoozeOperation(b.ctx, z); err != nil {
		t.Fatal(err)
	}
	if b.listed(store.OperationFilter{Awake: true}) != 0 || b.listed(store.OperationFilter{}) != 1 || !b.measured(c.Tool) {
		t.Errorf("awake %d, all %d, measured %t", b.listed(store.OperationFilter{Awake: true}), b.listed(store.OperationFilter{}), b.measured(c.Tool))
	}
	// A reconciler can still claim a snoozed operation.
	b.take(c.Tool)
	z.For = 50 * time.Millisecond
	if _, err := b.operator.SnoozeOperation(b.ctx, z); err != nil {
		t.Fatal(err)
	}
	b.until("its return to the list", func() bool { return b.listed(store.OperationFilter{Awake: true}) == 1 })
	b.requireHealthy()
}

func TestAssignAndSnoozeRejectDispatchingAndResolvedOperations(t *testing.T) {
	t.Parallel()
	b := setup(t)
	_, sent, _ := b.claimed(keyed, ttl)
	act := func(want error) {
		t.Helper()
		o := b.shown(sent.Claim.OperationID)
		if err := b.operator.AssignOperation(b.ctx, store.Assignment{OperationID: o.OperationID, Revision: o.Revision, To: "bob", Actor: ann}); !errors.Is(err, want) {
			t.Errorf("assigned while %s: %v", o.Status, err)
		}
		if _, err := b.operator.SnoozeOperation(b.ctx, store.Snooze{OperationID: o.OperationID, Revision: o.Revision, For: time.Hour, Actor: ann}); !errors.Is(err, want) {
			t.Errorf("snoozed while %s: %v", o.Status, err)
		}
	}
	act(protocol.ErrNotAllowed)
	b.finish(sent, protocol.OperationSucceeded)
	act(protocol.ErrTerminal)
}
