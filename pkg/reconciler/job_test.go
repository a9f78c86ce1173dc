package reconciler_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/reconciler"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/functool"
)

func startsJob(context.Context, order) (string, error) { return "", functool.InProgress("vm-7", 0) }

func TestOccasionalFailedPollsOfAJobNeedNoOperator(t *testing.T) {
	t.Parallel()
	b := setup(t)
	var polls atomic.Int32
	tool := goTool(t, "boot", functool.Options{}, startsJob, func(ctx context.Context, _ order) (string, error) {
		switch n := polls.Add(1); {
		case n > 2*tools.RoundsBeforePerson+2:
			return functool.Request(ctx).RemoteID, nil
		case n%2 == 0:
			return "", errors.New("throttled")
		}
		return "", functool.InProgress("", 0)
	})
	id := b.Plan("boot", tool.Capabilities, `{}`)[0]
	b.startSenders(t, tool)
	b.finalOrFlagged(id)
	if result, rounds := b.Column(id, "result"), b.Column(id, "rounds"); result != "vm-7" || atLeast(rounds, "3") {
		t.Errorf("result %s after %s rounds; attention: %s", result, rounds, b.Column(id, "attention"))
	}
}

func TestAbsenceProvesNothingAfterAJobWasAccepted(t *testing.T) {
	t.Parallel()
	accepted := functool.InProgress("", 0)
	for name, c := range map[string]struct {
		call, firstQuery error
		attempts         int
	}{
		"by the call":   {accepted, functool.ErrAbsent, 0},
		"with attempts": {accepted, functool.ErrAbsent, 3},
		"by a query":    {errors.New("no response"), accepted, 3},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			var calls, queries atomic.Int32
			options := functool.Options{Timeout: time.Second, MaxRequest: time.Second, AbsenceIsProof: true, Attempts: c.attempts}
			tool := goTool(t, "boot", options, scripted(&calls, c.call), func(context.Context, order) (string, error) {
				if queries.Add(1) == 1 {
					return "", c.firstQuery
				}
				return "", functool.ErrAbsent
			})
			id := b.Plan("boot", tool.Capabilities, `{}`)[0]
			b.startSenders(t, tool)
			b.finalOrFlagged(id)
			if status := b.Status(id); status != protocol.OperationUnknown || calls.Load() != 1 {
				t.Errorf("%s after %d calls", status, calls.Load())
			}
		})
	}
}

// ignoresForgottenIDs makes a reconciler take a deterministic id for safe at any time, as those of 0.8 do.
type ignoresForgottenIDs struct{ reconciler.Store }

func (s ignoresForgottenIDs) TakeDoubts(ctx context.Context, owner protocol.Owner, slots map[string]int, ttl time.Duration) ([]store.Doubt, error) {
	taken, err := s.Store.TakeDoubts(ctx, owner, slots, ttl)
	for i := range taken {
		taken[i].RetentionLeft = tools.Always
	}
	return taken, err
}

func TestJobThatVanishesIsResentOnlyByAnOperator(t *testing.T) {
	t.Parallel()
	for name, released := range map[string]bool{"current reconciler": false, "released reconciler": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			var resends, queries atomic.Int32
			options := functool.Options{Class: tools.ClassDeterministicID, Timeout: time.Second, MaxRequest: time.Second}
			tool := goTool(t, "export", options, scripted(&resends), func(context.Context, order) (string, error) {
				if queries.Add(1) == 1 {
					return "", functool.InProgress("", 0)
				}
				return "", functool.ErrAbsent
			})
			id := b.unknownOperation(t, "export", tool.Capabilities, tools.Unknown, false)
			var st reconciler.Store = b.Reconciler
			if released {
				st = ignoresForgottenIDs{st}
			}
			stop := ledgertest.Run(t, b.reconciler(t, fast(), st, tool))
			b.finalOrFlagged(id)
			if err := stop(); err != nil {
				t.Fatal(err)
			}
			if n := queries.Load(); resends.Load() != 0 || n < tools.RoundsBeforePerson {
				t.Fatalf("%s after %d resends and %d queries", b.Status(id), resends.Load(), n)
			}

			op, err := b.Operator.GetOperation(t.Context(), id)
			if err != nil {
				t.Fatal(err)
			}
			ada := store.Actor{Name: "ada", Reason: "the export is missing"}
			if err := b.Operator.AuthorizeResend(t.Context(), id, op.Revision, false, ada); !errors.Is(err, protocol.ErrNotAllowed) {
				t.Errorf("a resend without accepting a duplicate: %v", err)
			}
			if err := b.Operator.AuthorizeResend(t.Context(), id, op.Revision, true, ada); err != nil {
				t.Fatal(err)
			}
			ledgertest.Run(t, b.reconciler(t, fast(), st, tool))
			b.awaitStatus(id, protocol.OperationSucceeded)
		})
	}
}

func TestJobThatNeverEndsEntersTheInboxAndIsStillPolled(t *testing.T) {
	t.Parallel()
	b := setup(t)
	tool := goTool(t, "boot", functool.Options{}, startsJob, startsJob)
	id := b.unknownOperation(t, "boot", tool.Capabilities, tools.InProgress, false)
	b.Exec(`DO $$ BEGIN SET LOCAL session_replication_role = replica;
		UPDATE leasehold.operation_journal SET created_at = created_at - interval '25 hours'; END $$`)
	b.startSenders(t, tool)
	b.awaitReview(id)
	if why := b.Column(id, "attention"); !strings.Contains(why, "over a day") || b.Column(id, "next_attempt_at") == "null" {
		t.Errorf("attention %q, next poll at %s", why, b.Column(id, "next_attempt_at"))
	}
}

func TestBusyResourceDelaysOnlyItsOwnCall(t *testing.T) {
	t.Parallel()
	b := setup(t)
	var calls atomic.Int32
	tool := goTool(t, "delete", functool.Options{}, scripted(&calls, functool.Busy("locked", time.Hour)), nil)
	busy := b.Plan("delete", tool.Capabilities, `{}`)[0]
	b.startSenders(t, tool)
	b.awaitStatus(busy, protocol.OperationUnknown)
	if n := b.Text(`SELECT count(*)::text FROM leasehold.tool_state`); n != "0" {
		t.Fatal("the tool was paused")
	}
	if b.Text(`SELECT (next_attempt_at > now() + interval '50 minutes')::text FROM leasehold.tool_operations`) != "true" {
		t.Error("the call does not wait for its delay")
	}
	b.awaitStatus(b.Plan("delete", tool.Capabilities, `{}`)[0], protocol.OperationSucceeded)
}

func TestOnlyALongLockReachesTheInbox(t *testing.T) {
	t.Parallel()
	b := setup(t)
	var calls atomic.Int32
	tool := goTool(t, "delete", functool.Options{}, func(context.Context, order) (string, error) {
		calls.Add(1)
		return "", functool.Busy("locked", 0)
	}, nil)
	id := b.Plan("delete", tool.Capabilities, `{}`)[0]
	b.startSenders(t, tool)
	b.Until("many resends", func() bool { return calls.Load() > tools.RoundsBeforePerson+3 })
	if why := b.Column(id, "attention"); why != "null" {
		t.Errorf("a short lock needs an operator: %s", why)
	}
	b.Exec(`DO $$ BEGIN SET LOCAL session_replication_role = replica;
		UPDATE leasehold.tool_operations SET unknown_since = unknown_since - interval '1 hour'; END $$`)
	b.awaitReview(id)
}

func TestSuccessfulResendEndsTheProbing(t *testing.T) {
	t.Parallel()
	for name, byTenant := range map[string]bool{"of a tool": false, "of a tenant": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			var calls atomic.Int32
			tool := goTool(t, "create", functool.Options{Timeout: 10 * time.Minute}, func(context.Context, order) (string, error) {
				switch calls.Add(1) {
				case 1:
					return "", functool.NotExecuted("too many requests", 0)
				case 3:
					<-t.Context().Done()
				}
				return "done", nil
			}, nil)
			tool.PauseByTenant = byTenant
			b.startSenders(t, tool)
			call := func() protocol.OperationID { return b.Plan("create", tool.Capabilities, `{}`)[0] }
			b.awaitStatus(call(), protocol.OperationSucceeded)
			call()
			b.Until("the slow call", func() bool { return calls.Load() == 3 })
			b.awaitStatus(call(), protocol.OperationSucceeded)
		})
	}
}
