package store_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// undoable registers an operation with a compensating call, as a workflow does.
func (h *held) undoable(step, tool, capabilities string) store.NewOperation {
	h.b.t.Helper()
	op := h.operation(step, tool, capabilities, fmt.Sprintf(`{"do":%q}`, step))
	h.planWith(op, fmt.Sprintf(`"step": %q, "compensate": {"tool": "undo", "request": {"undo": %[1]q}}`, step))
	return op
}

// undoing lists the operations that run's compensation will undo, or "" if it has none.
func (b *bundle) undoing(run protocol.RunID) string {
	b.t.Helper()
	return b.text(`SELECT coalesce((SELECT string_agg(s.body ->> 'operation_id', ' ' ORDER BY s.i)
		FROM leasehold.agent_tasks t JOIN leasehold.agent_runs r ON r.run_id = t.active_run_id,
		     jsonb_array_elements(r.input -> 'steps') WITH ORDINALITY AS s(body, i)
		WHERE t.compensates = $1), '')`, run.String())
}

// undone creates a cancelled run with one effect and a pending compensation.
func (b *bundle) undone() spot {
	b.t.Helper()
	h, tool := b.running(), b.tool()
	op := h.undoable("charge", tool, keyed)
	b.finishNext(tool, protocol.OperationSucceeded)
	s := h.spot(op.ID)
	b.cancel(h.lease.RunID)
	return s
}

func TestCompensationListsEffectsInReverseOrder(t *testing.T) {
	t.Parallel()
	for _, end := range []string{"fail", "cancel", "complete"} {
		t.Run(end, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			h := b.running()
			first, second := h.undoable("a", "pay", keyed), h.undoable("b", "pay", keyed)
			for range 2 {
				b.finishNext("pay", protocol.OperationSucceeded)
			}
			refused := h.undoable("c", "pay", keyed)
			b.finishNext("pay", protocol.OperationFailedFinal)
			want := string(second.ID) + " " + string(first.ID)
			switch end {
			case "complete":
				h.must(store.WriteComplete, nil)
				want = ""
			case "fail":
				doubt := h.undoable("d", "pay", keyed)
				b.claim("pay", 1, ttl)
				unsent := h.undoable("e", "pay", keyed)
				h.must(store.WriteFail, nil)
				want = string(doubt.ID) + " " + want
				if b.status(unsent.ID) != "cancelled" {
					t.Errorf("the unsent one is %s", b.status(unsent.ID))
				}
			case "cancel":
				b.cancel(h.lease.RunID)
			}
			if got := b.undoing(h.lease.RunID); got != want {
				t.Errorf("to undo: %s, want %s (%s was refused)", got, want, refused.ID)
			}
			b.requireHealthy()
		})
	}
}

func TestCompensationTargetsTheAmendedOperation(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	op := h.undoable("charge", "pay", keyed)
	id, err := b.operator.AmendOperation(b.ctx, amendment(op, `{"do":"less"}`))
	if err != nil {
		t.Fatal(err)
	}
	b.finishNext("pay", protocol.OperationSucceeded)
	b.cancel(h.lease.RunID)
	if got := b.undoing(h.lease.RunID); got != string(id) {
		t.Errorf("to undo: %q, want %s", got, id)
	}
}

func TestSettledOperationIsNotCompensated(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	op := h.undoable("charge", "pay", promiseless)
	c := b.claim("pay", 1, ttl)[0]
	b.finish(c, protocol.OperationUnknown)
	b.settle(op.ID)
	b.cancel(h.lease.RunID)
	if got := b.undoing(h.lease.RunID); got != "" {
		t.Errorf("to undo: %s", got)
	}
}

func TestCreateTaskRejectsTheCompensationPrefix(t *testing.T) {
	t.Parallel()
	b := setup(t)
	out, err := b.operator.CreateTasks(b.ctx, store.Actor{Name: "test"}, []store.NewTask{{
		TaskID: "compensate/01a22fc4-1dcf-706b-967d-6e75ee0e4e1d", Workflow: "compensation",
	}})
	if err == nil && out[0].Err == nil {
		t.Error("it was created")
	}
}

func TestRunningCompensationSkipsSettledOperationsAndBlocksRetry(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	op := h.undoable("charge", "pay", promiseless)
	b.finishNext("pay", protocol.OperationUnknown)
	b.cancel(h.lease.RunID)
	held := b.compensation(h)
	seen := func() protocol.OperationStatus {
		ops, err := b.worker.ReadCompensated(b.ctx, held.lease)
		if err != nil || len(ops) != 1 || ops[0].ID != op.ID {
			t.Fatalf("%+v, %v", ops, err)
		}
		return ops[0].Status
	}
	if got := seen(); got != protocol.OperationUnknown {
		t.Errorf("to undo: %s", got)
	}
	b.settle(op.ID)
	if got := seen(); got != protocol.OperationCancelled {
		t.Errorf("to undo once it was settled: %s", got)
	}
	b.decideAs(op.ID, b.shown(op.ID).Revision, protocol.OperationSucceeded)
	task := b.text(`SELECT task_id FROM leasehold.agent_runs WHERE run_id = $1`, h.lease.RunID.String())
	if _, err := b.operator.RetryTask(b.ctx, store.RetryTask{TaskID: protocol.TaskID(task), Actor: ada}); !errors.Is(err, protocol.ErrNotAllowed) {
		t.Errorf("retried: %v", err)
	}
}
