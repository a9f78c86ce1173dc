package store_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func (h *held) childEntry(step protocol.StepID) store.Write {
	w := store.Write{Kind: store.WriteEvent, StepID: step}
	startingChild(protocol.ChildTaskID(h.lease.RunID, step))(&w)
	return w
}

func (h *held) planEntry(step, capabilities, body string) store.Write {
	op := h.operation(step, "pay", capabilities, body)
	return store.Write{Kind: store.WritePlan, StepID: op.StepID, Payload: []byte(`{"calls": []}`), Operations: []store.NewOperation{op}}
}

// sharing returns one write for the entries.
func (h *held) sharing(entries ...store.Write) store.Write {
	w := entries[0]
	w.Lease, w.Expected, w.Call, w.TTL, w.Following = h.lease, h.revision, protocol.NewCallID(), ttl, entries[1:]
	return w
}

// fanOutRows lists a run with its journal, operations and children, without ids and times. An
// operation is listed with the entry that has its timestamp.
func (h *held) fanOutRows() string {
	run := h.lease.RunID.String()
	return strings.ReplaceAll(h.b.text(`SELECT concat_ws(E'\n',
		(SELECT (r.revision, r.attempts, r.journal_format)::text FROM leasehold.agent_runs r WHERE r.run_id = $1),
		(SELECT string_agg((j.revision, j.kind, j.step_id, j.payload, j.epoch, o.operation_id, o.status, o.request_body, o.lane)::text, E'\n' ORDER BY j.revision)
		 FROM leasehold.run_journal j LEFT JOIN leasehold.tool_operations o USING (run_id, created_at) WHERE j.run_id = $1),
		(SELECT string_agg((c.task_id, r.input, r.queue, r.journal_format, q.ready, a.actor, a.action)::text, E'\n' ORDER BY q.available_at, c.task_id DESC)
		 FROM leasehold.child_tasks c JOIN leasehold.agent_runs r USING (task_id) JOIN leasehold.run_queue q USING (run_id)
		 JOIN leasehold.worker_leases l USING (run_id) JOIN leasehold.audit_log a USING (run_id) WHERE c.parent_run_id = $1))`, run), run, "RUN")
}

func TestSharedWriteLeavesTheRowsOfSingleWrites(t *testing.T) {
	t.Parallel()
	b := setup(t)
	single, shared := b.running(), b.running()
	entries := func(h *held) []store.Write {
		return []store.Write{h.planEntry("a", keyed, `1`), h.childEntry("b"), h.planEntry("c", keyed, `2`), h.childEntry("d")}
	}
	for _, entry := range entries(single) {
		res := b.worker.Commit(b.ctx, single.sharing(entry))
		b.noError(res.Err)
		single.revision = res.Revision
	}
	w := shared.sharing(entries(shared)...)
	for range 2 { // the second call repeats the call id
		if res := b.worker.Commit(b.ctx, w); res.Err != nil || res.Revision != single.revision {
			t.Fatalf("got %+v, want revision %d", res, single.revision)
		}
	}
	if got, want := shared.fanOutRows(), single.fanOutRows(); got != want || !strings.Contains(got, "child/RUN/d") {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestRefusedSharedWriteWritesNothing(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	h.plan("known", "pay", keyed)
	before, first := h.fanOutRows(), h.planEntry("a", keyed, `1`)
	for name, second := range map[string]store.Write{
		"another kind":          {Kind: store.WriteComplete},
		"a cancellation":        {Kind: store.WriteEvent, Payload: []byte(`{"cancel": {"steps": ["known"]}}`)},
		"an unknown event":      {Kind: store.WriteEvent, Payload: []byte(`{"received": {"event_id": 1}}`)},
		"a child of another":    b.running().childEntry("b"),
		"one step twice":        h.planEntry("a", keyed, `2`),
		"a changed request":     h.planEntry("known", keyed, `2`),
		"a tool with an intent": h.planEntry("b", byInvoice, `{"invoice": 1}`),
	} {
		if res := b.worker.Commit(b.ctx, h.sharing(first, second)); !errors.Is(res.Err, protocol.ErrInvalid) {
			t.Errorf("%s: %v", name, res.Err)
		}
	}
	late := h.sharing(first, h.childEntry("b"))
	late.Expected--
	if res := b.worker.Commit(b.ctx, late); !errors.Is(res.Err, protocol.ErrConflict) {
		t.Errorf("an old revision: %v", res.Err)
	}
	if after := h.fanOutRows(); after != before {
		t.Errorf("got\n%s\nwant\n%s", after, before)
	}
}

func TestWindowThatIsReportedDuringASharedWriteGuardsEveryCall(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	holder, other, repeat := h.planEntry("a", keyed, `1`), h.planEntry("b", keyed, `2`), h.planEntry("c", keyed, `1`)

	// The write inserts into this table after it has checked the rules, and before it registers the calls.
	release := b.hold(`LOCK TABLE leasehold.run_journal IN SHARE MODE`)
	done := make(chan error, 1)
	go func() { done <- b.worker.Commit(b.ctx, h.sharing(holder, other, repeat)).Err }()
	b.until("the write waits", func() bool { return b.waits("commit_entries") })
	b.reportTools("new", toolRules{"pay": {OnceWithinMS: dayMS}})
	release()
	b.noError(<-done)

	// A claim that gives calls their rules may leave them to the next claim.
	claimed := append(b.claim("pay", 10, ttl), b.claim("pay", 10, ttl)...)
	if len(claimed) != 2 {
		t.Fatalf("claimed %d calls, want one of each intent", len(claimed))
	}
	for _, c := range claimed {
		b.finish(c, protocol.OperationSucceeded)
	}
	b.wantStopped(refund{h, holder.Operations[0]}, refund{h, repeat.Operations[0]})
}
