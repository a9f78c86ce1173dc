//go:build ci

package store_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// delayNotifications makes the routes and their records older.
func (b *bundle) delayNotifications(by string) {
	b.age(by)
	b.ageNotifications(by)
	b.asSuperuser(`UPDATE leasehold.notified_events SET created_at = created_at - $1::interval, retry_at = retry_at - $1::interval`, by)
	b.asSuperuser(`UPDATE leasehold.notification_routes SET failed_through = failed_through - $1::interval, created_at = created_at - $1::interval`, by)
}

func TestEventIsAnnouncedAgainOnlyAfterProvenNonDelivery(t *testing.T) {
	t.Parallel()
	for status, want := range map[protocol.OperationStatus]int{protocol.OperationFailedFinal: 2, protocol.OperationSucceeded: 0, protocol.OperationUnknown: 0} {
		b := setup(t)
		b.notify(chatRoute())
		b.runningAs("a").plan("pay", "pay", approved)
		b.failAs("f", "declined")
		b.notifyAnd(chatRoute(), func(h *held) {
			op := h.operation("notify", "chat", promiseless, `{}`)
			op.ID = "leasehold.notify" + op.ID[len("default"):]
			h.planWith(op, "")
			b.finishNext("chat", status)
			h.must(store.WriteFail, nil)
		})
		b.delayNotifications("3 minutes")
		if got := append(b.notify(chatRoute()), b.notify(chatRoute())...); len(got) != want {
			t.Errorf("after a call that is %s: %+v", status, got)
		}
		b.delayNotifications("3 hours")
		if got := append(b.notify(chatRoute()), b.notify(chatRoute())...); len(got) > 0 {
			t.Errorf("after a delivery: %+v", got)
		}
	}
}

func TestStuckRunIsAnnouncedOnceForEachTime(t *testing.T) {
	t.Parallel()
	b := setup(t)
	route, h := chatRoute(), b.runningAs("s")
	expect := func(ago time.Duration, want int) {
		t.Helper()
		route.Stuck = map[protocol.RunID]store.Cause{h.lease.RunID: {Kind: store.CauseModelDown, Since: time.Now().Add(-ago)}}
		got := b.notify(route)
		if len(got) != want || want > 0 && !strings.HasPrefix(got[0].Text, "Task `s` is stuck: `model_down` https://c.example/runs/") {
			t.Errorf("announced %+v, want %d", got, want)
		}
	}
	expect(time.Minute, 0)
	route.Events = []string{"stuck"}
	expect(time.Minute, 1)
	b.delayNotifications("1 hour")
	expect(61*time.Minute, 0)
	expect(time.Minute, 1)
	h.must(store.WriteComplete, nil)
	b.delayNotifications("1 hour")
	expect(time.Minute, 0)
}

func TestErasureReachesNotifications(t *testing.T) {
	t.Parallel()
	for name, others := range map[string]int{"single": 0, "summary": 11} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			b.notify(chatRoute())
			b.failAs("kept", "declined")
			b.failAs("erased", "Erika owes")
			for i := range others {
				b.failAs(protocol.TaskID(fmt.Sprint("other", i)), "declined")
			}
			_, err := b.reconciler.SendNotifications(b.ctx, chatRoute())
			b.noError(err)
			for _, dryRun := range []bool{true, false} {
				if _, err := b.operator.EraseTask(b.ctx, "erased", dryRun, ann); !errors.Is(err, protocol.ErrNotAllowed) || !strings.Contains(err.Error(), "notify/") {
					t.Fatalf("with an undelivered notification: %v", err)
				}
			}
			b.notifyAnd(chatRoute(), func(h *held) { h.must(store.WriteFail, nil) })
			b.erase("erased")
			if tables := b.tablesWith("Erika"); len(tables) > 0 {
				t.Errorf("the text stays in %v", tables)
			}
			b.delayNotifications("3 minutes")
			if got := b.notify(chatRoute()); len(got) != 1 || got[0].Count != 1+others {
				t.Errorf("the other refused events became %+v", got)
			}
		})
	}
}

func TestEventThatWasReadBeforeAnErasureIsNotAnnounced(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.notify(chatRoute())
	b.failAs("erased", "Erika owes")
	due := b.text(`SELECT leasehold.due_events('chat', '{failed}', 'default', '', false, NULL)::text`)
	b.erase("erased")
	b.asSuperuser(`SELECT leasehold.announce_events('chat', 'default', $1, '{Erika}')`, due)
	if tables := b.tablesWith("Erika"); len(tables) > 0 {
		t.Errorf("the text is in %v", tables)
	}
}
