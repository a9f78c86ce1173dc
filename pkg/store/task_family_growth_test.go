//go:build ci

package store_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

const hidesCard = `{"class":"none","max_request_ms":1,"hidden":{"result":["/card"]}}`

func TestStateOfOneEffectCostsTheSameInALargeTask(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	wantGrowth(t, 20, 2, func(calls int) int {
		b := setup(t)
		h := b.running()
		first := h.effect("first", compensated)
		for i := range calls {
			h.effect(fmt.Sprint("s", i), compensated)
		}
		h.must(store.WriteFail, nil)
		state := `SELECT leasehold.effect_state(o, true) FROM leasehold.find_operation('` + string(first) + `') o`
		if got := b.text(state); got != "being_undone" {
			t.Errorf("state %s", got)
		}
		return b.buffers(state)
	})
}

func TestMaskingCostsTheSameWithManyChildren(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	wantGrowth(t, 5, 2, func(children int) int {
		b := setup(t)
		plain := b.running()
		hidden := b.running()
		for i := range children {
			b.child(plain, protocol.StepID(fmt.Sprint("c", i)))
			_, child := b.child(hidden, protocol.StepID(fmt.Sprint("c", i)))
			child.plan("look", "crm", hidesCard)
		}
		const masked = `SELECT string_agg(t, ' ') FROM leasehold.tasks_with_hidden_fields('{task-1,task-2}') t`
		if got := b.text(masked); got != "task-2" {
			t.Errorf("masked: %s", got)
		}
		return b.buffers(masked)
	})
}

func TestMaskingReachesAGrandchildWithHiddenValues(t *testing.T) {
	t.Parallel()
	for name, hide := range map[string]func(*bundle, *held){
		"its own": func(_ *bundle, h *held) { h.plan("look", "crm", hidesCard) },
		"purged":  (*bundle).markHiddenPurged,
		"reused":  func(b *bundle, h *held) { b.reuse(h).plan("look", "crm", hidesCard) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			_, child := b.child(b.running(), "child")
			_, grandchild := b.child(child, "grandchild")
			hide(b, grandchild)
			if got := b.text(`SELECT ($1::uuid IN (SELECT leasehold.value_sources('task-1'))
			  AND EXISTS (SELECT FROM leasehold.tasks_with_hidden_fields('{task-1}')))::text`, grandchild.lease.RunID.String()); got != "true" {
				t.Error("the root is not masked by its grandchild's values")
			}
		})
	}
}

func TestDoctorReadsTheEffectsOfACancelledRunOnce(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	b := setup(t)
	h := b.running()
	for _, step := range []protocol.StepID{"a", "b", "c"} {
		h.effect(string(step), compensated)
		h.record(store.WriteEvent, step+"/discharge", fmt.Sprintf(`{"discharge": %q}`, step))
	}
	b.cancel(h.lease.RunID)
	_, err := b.probe.Exec(b.ctx, `ALTER DATABASE `+b.text(`SELECT current_database()::text`)+` SET track_functions = 'all'`)
	b.noError(err)
	auditor := b.open("auditor", nil)
	_, err = auditor.Doctor(b.ctx, store.DoctorOptions{Groups: []store.DoctorGroup{store.DoctorLedger}})
	b.noError(err)
	auditor.Close() // a backend publishes its counters when it exits

	const calls = `SELECT coalesce(sum(calls), 0)::text FROM pg_stat_user_functions WHERE funcname = 'open_compensations'`
	b.within(time.Minute, "the counters", func() bool { return b.text(calls) != "0" })
	if got := b.text(calls); got != "1" {
		t.Errorf("the effects were read %s times", got)
	}
}

func TestOldReplyCostsTheSameInALongChat(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	wantGrowth(t, 30, 2, func(runs int) int {
		b := setup(t)
		h := b.runningAs("chat")
		for i := range runs {
			reply := fmt.Sprint("reply.", i)
			request := store.Signal{TaskID: "chat", Name: "ask", Key: reply, Data: fmt.Appendf(nil, `{"reply_to": %q}`, reply)}
			_, err := b.operator.SendSignal(b.ctx, request, sender)
			b.noError(err)
			h.must(store.WriteEvent, receiving(b.events(h, "ask")[0]))
			h.record(store.WriteStep, "reply", fmt.Sprintf(`{"publish": %q}`, reply))
			h = b.continued(h, "chat")
		}
		// The division fails if the reply is not found.
		return b.buffers(`SELECT 1 / count(entry) FROM leasehold.published_value('chat', 'reply.0', NULL, 0)`)
	})
}
