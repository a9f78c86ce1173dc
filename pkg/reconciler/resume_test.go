package reconciler_test

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/dispatcher"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/functool"
)

func resumableTool(t *testing.T, work function) tools.Tool {
	t.Helper()
	return goTool(t, "export", functool.Options{Resumable: true, Timeout: 24 * time.Hour, Heartbeat: 6 * time.Second, MaxRequest: time.Millisecond}, work, nil)
}

func TestDrainInterruptsAResumableCallWhichGoesOnElsewhere(t *testing.T) {
	t.Parallel()
	b := setup(t)
	var cleanedFrom atomic.Int32
	export := resumableTool(t, func(ctx context.Context, _ order) (string, error) {
		done, err := functool.Progress[int32](ctx)
		if err := errors.Join(err, functool.SaveProgress(ctx, done+1)); err != nil {
			return "", err
		}
		wanted := functool.WhileWanted(ctx)
		if <-wanted.Done(); !errors.Is(context.Cause(wanted), functool.ErrUnwanted) {
			return "", wanted.Err()
		}
		cleanedFrom.Store(done)
		return "", functool.Reject("cancelled")
	})
	id := b.Plan("export", export.Capabilities, `{}`)[0]
	for _, progress := range []string{"1", "2"} {
		stopDispatcher, stopReconciler := b.startSenders(t, export)
		b.Until("progress "+progress, func() bool { return b.Column(id, "progress") == progress })
		if err := errors.Join(stopReconciler(), stopDispatcher()); err != nil {
			t.Fatal(err)
		}
	}
	b.Cancel(id)
	b.startSenders(t, export)
	b.awaitStatus(id, protocol.OperationFailedFinal)
	if cleanedFrom.Load() != 2 {
		t.Errorf("the attempt that cleaned up had the progress %d", cleanedFrom.Load())
	}
}

func TestUnwantedCallEndsWhileEndlessCallsFillTheSlots(t *testing.T) {
	t.Parallel()
	b := setup(t)
	var resumed atomic.Int32
	export := resumableTool(t, func(ctx context.Context, _ order) (string, error) {
		wanted := functool.WhileWanted(ctx)
		switch {
		case functool.Request(ctx).Attempt == 1:
			return "", errors.New("the source is down")
		case wanted.Err() != nil:
			return "", functool.Reject("cancelled")
		}
		resumed.Add(1)
		<-ctx.Done()
		return "", ctx.Err()
	})
	export.Slots = 1
	var ids []protocol.OperationID
	for range 3 {
		ids = append(ids, b.Plan("export", export.Capabilities, `{}`)[0])
	}
	b.startSenders(t, export)
	var waiting []protocol.OperationID
	b.Until("two calls wait for the slot", func() bool {
		waiting = slices.DeleteFunc(slices.Clone(ids), func(id protocol.OperationID) bool {
			return b.Status(id) != protocol.OperationUnknown || b.Column(id, "attempts") != "1"
		})
		return resumed.Load() == 1 && len(waiting) == 2
	})
	b.Cancel(waiting[0])
	b.awaitStatus(waiting[0], protocol.OperationFailedFinal)
	if n := b.Column(waiting[1], "attempts"); n != "1" {
		t.Errorf("the wanted call has had %s attempts without a slot", n)
	}
}

func TestOnlyAResumableCallThatGetsNowhereEntersTheInbox(t *testing.T) {
	t.Parallel()
	for name, advances := range map[string]bool{"it advances": true, "it starts again and fails at the same place": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			export := resumableTool(t, func(ctx context.Context, _ order) (string, error) {
				last := 2
				if advances {
					last += functool.Request(ctx).Attempt
				}
				err := functool.SaveProgress(ctx, 1)
				for id := functool.Request(ctx).OperationID; b.Column(id, "progress") != "1" && ctx.Err() == nil; {
					loops.Sleep(ctx, 10*time.Millisecond) // until the renewal has reset the rounds
				}
				return "", errors.Join(err, functool.SaveProgress(ctx, last), errors.New("the disk is full"))
			})
			id := b.Plan("export", export.Capabilities, `{}`)[0]
			dispatch(t, b, export, id)
			b.Exec(`UPDATE leasehold.tool_operations SET rounds = $1`, tools.RoundsBeforePerson)
			_, stop := b.startSenders(t, export)
			b.Until("the second attempt's result", func() bool {
				return b.Text(`SELECT count(*)::text FROM leasehold.operation_journal WHERE evidence ? 'window'`) != "1"
			})
			if err := stop(); err != nil {
				t.Fatal(err)
			}
			if rounds := b.Column(id, "rounds"); advances == (b.Column(id, "attention") != "null") || advances == atLeast(rounds, "12") {
				t.Errorf("after %s rounds, the reason for a review is %s", rounds, b.Column(id, "attention"))
			}
		})
	}
}

// dispatch makes the first attempt of an operation, which leaves it unknown.
func dispatch(t *testing.T, b bundle, tool tools.Tool, id protocol.OperationID) {
	t.Helper()
	d, err := dispatcher.New(dispatcher.DefaultConfig(), b.Dispatcher, ledgertest.Registry(t, tool), logger(t), dispatcher.Hooks{})
	if err != nil {
		t.Fatal(err)
	}
	stop := ledgertest.Run(t, d)
	b.awaitStatus(id, protocol.OperationUnknown)
	if err := stop(); err != nil {
		t.Fatal(err)
	}
}
