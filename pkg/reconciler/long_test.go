package reconciler_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/functool"
)

func TestLongCallOutlastsTheUsualClaimAndADrain(t *testing.T) {
	t.Parallel()
	for _, sender := range []string{"dispatcher", "reconciler"} {
		t.Run(sender, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			var started atomic.Bool
			long := goTool(t, "render", functool.Options{Timeout: 10 * time.Minute}, func(ctx context.Context, _ order) (string, error) {
				if sender == "reconciler" && functool.Request(ctx).Attempt == 1 {
					return "", functool.NotExecuted("busy", 0)
				}
				started.Store(true)
				select {
				case <-ctx.Done():
				case <-time.After(shortClaim + time.Second):
				}
				return "done", ctx.Err()
			}, nil)
			brief := goTool(t, "mail", functool.Options{Timeout: 100 * time.Millisecond}, scripted(new(atomic.Int32)), nil)
			id := b.Plan("render", long.Capabilities, `{}`)[0]
			other := b.Plan("mail", brief.Capabilities, `{}`)[0]
			stopDispatcher, stopReconciler := b.startSenders(t, long, brief)
			b.awaitStatus(other, protocol.OperationSucceeded)
			b.Until("the long call", started.Load)
			for _, stop := range []func() error{stopDispatcher, stopReconciler} {
				if err := stop(); err != nil {
					t.Error(err)
				}
			}
			if got := b.Status(id); got != protocol.OperationSucceeded {
				t.Errorf("the long call is %s", got)
			}
			lengths := b.Text(`SELECT string_agg((o.last_send_until - (SELECT max(j.created_at) FROM leasehold.operation_journal j
				WHERE j.operation_id = o.operation_id AND j.kind IN ('claim','resend')))::text, ' ' ORDER BY o.tool_name) FROM leasehold.tool_operations o`)
			if lengths != "00:00:07 00:10:04" {
				t.Errorf("the last claims of the two tools lasted %s", lengths)
			}
		})
	}
}

func TestQueryOfALongToolStartsWithinTheUsualClaim(t *testing.T) {
	t.Parallel()
	b := setup(t)
	found := scripted(new(atomic.Int32))
	long := goTool(t, "render", functool.Options{Timeout: 10 * time.Minute}, findsNothing, found)
	id := b.unknownOperation(t, "render", long.Capabilities, tools.Unknown, false)
	b.startSenders(t, long)
	b.awaitStatus(id, protocol.OperationSucceeded)
}

func TestLateEffectOfALongCallIsFoundWithoutAnOperator(t *testing.T) {
	t.Parallel()
	for name, earlyReply := range map[string]error{"absent": functool.ErrAbsent, "inconclusive": errors.New("the search is down")} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			var calls, queries atomic.Int32
			var finished atomic.Bool
			options := functool.Options{Timeout: 10 * time.Minute, AbsenceIsProof: true}
			long := goTool(t, "render", options, scripted(&calls, errors.New("504")), func(context.Context, order) (string, error) {
				queries.Add(1)
				if finished.Load() {
					return "done", nil
				}
				return "", earlyReply
			})
			id := b.Plan("render", long.Capabilities, `{}`)[0]
			b.startSenders(t, long)
			b.Until("many queries", func() bool { return queries.Load() > tools.RoundsBeforePerson+1 })
			if attention := b.Column(id, "attention"); attention != "null" {
				t.Errorf("the call entered the inbox while it could still take effect: %s", attention)
			}
			finished.Store(true)
			b.awaitStatus(id, protocol.OperationSucceeded)
			if calls.Load() != 1 {
				t.Errorf("%d calls, want 1", calls.Load())
			}
		})
	}
}
