package store_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// wantPlan compares the actions that a cancellation of task would take, as ACTION:STEP.
func (b *bundle) wantPlan(task protocol.TaskID, keepEffects bool, want string) {
	b.t.Helper()
	plans, err := dbquery.PlanCancels[store.CancelPlan](b.ctx, b.operator, []protocol.TaskID{task}, keepEffects, 100)
	b.noError(err)
	var got []string
	for _, a := range plans[0].Actions {
		got = append(got, a.Action+":"+string(a.StepID))
	}
	if strings.Join(got, " ") != want || plans[0].Total != len(got) || plans[0].Undos != strings.Count(want, "undo:") {
		b.t.Errorf("the plan is %v with %d of %d undos, want %s", got, plans[0].Undos, plans[0].Total, want)
	}
}

func (b *bundle) keep(task protocol.TaskID, by string) error {
	_, err := b.operator.CancelKeepingEffects(b.ctx, task, store.Actor{Name: by, Reason: "they are in use"})
	return err
}

func (b *bundle) wantCompensations(want string) {
	b.t.Helper()
	if got := b.text(`SELECT count(compensates)::text FROM leasehold.agent_tasks`); got != want {
		b.t.Errorf("there are %s compensation tasks, want %s", got, want)
	}
}

// mixedFamily starts the task t, with effects in every place from which a cancellation may or may not undo them.
func (b *bundle) mixedFamily() (root, live *held) {
	root = b.runningAs("t")
	root.effect("before", inherited)
	root.effect("stays-before", compensated)
	root = b.continued(root, "t")
	root.effect("own", compensated)
	root.effect("plain", "")
	_, done := b.child(root, "done")
	done.effect("inherited", inherited)
	done.effect("stays", compensated)
	_, detached := b.child(done, "detached")
	detached.effect("detached", inherited)
	done.must(store.WriteComplete, nil)
	_, live = b.child(root, "live")
	live.effect("live", compensated)
	live.call("open", compensated, protocol.OperationUnknown)
	live.call("unsent", compensated, protocol.OperationPrepared)
	b.relay()
	return root, live
}

func TestCancelMakesTheUndosOfItsPlan(t *testing.T) {
	t.Parallel()
	b := setup(t)
	root, _ := b.mixedFamily()
	b.wantPlan("t", false, "undo:open undo:live undo:inherited undo:own undo:before")
	b.wantPlan(protocol.ChildTaskID(root.lease.RunID, "live"), false, "parent_may_fail: undo:open undo:live")
	b.cancel(root.lease.RunID)
	b.wantStates("t", "before:being_undone stays-before:standing own:being_undone plain:standing inherited:being_undone stays:standing "+
		"detached:standing live:being_undone open:possible")
	b.wantPlan("t", false, "")
}

func TestPlanListsWhatHappensToOpenCalls(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.runningAs("t")
	for step, capabilities := range map[string]string{"delete": `{"class":"none","on_cancel":"complete"}`, "job": cancellable, "other": keyed} {
		b.finishNext(h.plan(step, b.tool(), capabilities).Tool, protocol.OperationUnknown)
	}
	b.wantPlan("t", false, "may_be_sent:delete cancel_job:job")
	b.wantPlan("t", true, "may_be_sent:delete")
}

func TestPlanListsACallThatARestoreMayHaveLost(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.runningAs("t")
	op := h.undoable("held", b.tool(), `{"class":"none"}`)
	b.loseHistory()
	b.wantPlan("t", false, "undo:held")
	b.cancel(h.lease.RunID)
	b.wantUndoing(h, op.ID)
}

func TestCancelCanKeepEveryEffect(t *testing.T) {
	t.Parallel()
	b := setup(t)
	root, _ := b.mixedFamily()
	b.wantPlan("t", true, "keep:open keep:live keep:stays keep:inherited keep:own keep:stays-before keep:before")
	b.noError(b.keep("t", "ann"))
	b.wantCompensations("0")
	b.wantStates("t", "before:given_up stays-before:given_up own:given_up plain:standing inherited:given_up stays:given_up "+
		"detached:standing live:given_up open:possible")
	b.wantStanding(root, b.operationOfStep("detached"))
	if got := b.text(`SELECT count(*)::text FROM leasehold.audit_log WHERE action = 'settle' AND actor = 'ann' AND reason = 'they are in use'`); got != "7" {
		t.Errorf("%s settlements are audited", got)
	}
	for _, f := range b.findings("operator") {
		if f.Severity == "error" {
			t.Errorf("the doctor reports %+v", f)
		}
	}
	if err := b.keep("t", "ann"); !errors.Is(err, protocol.ErrTerminal) {
		t.Errorf("a second cancellation: %v", err)
	}
}

func (b *bundle) operationOfStep(step string) protocol.OperationID {
	return protocol.OperationID(b.text(`SELECT operation_id FROM leasehold.tool_operations WHERE step_id = $1`, step))
}

// cancelUnrelayed cancels the task t and keeps its effects. Unlike the store, it does not pass the cancellation on to the children.
func (b *bundle) cancelUnrelayed() {
	b.asSuperuser(`SELECT leasehold.cancel_keeping_effects('t', gen_random_uuid(), 'ann', 'they are in use')`)
}

func TestEffectsAreKeptHoweverADescendantEnds(t *testing.T) {
	t.Parallel()
	for _, end := range []store.WriteKind{store.WriteComplete, store.WriteFail} {
		b := setup(t)
		_, child := b.child(b.runningAs("t"), "c")
		_, grandchild := b.child(child, "g")
		b.cancelUnrelayed()
		grandchild.effect("late", inherited)
		grandchild.must(end, nil)
		child.must(end, nil)
		b.relay()
		b.wantCompensations("0")
		b.wantStates("t", "late:given_up")
	}
}

func TestRetryKeepsOldEffectsAndUndoesNewOnes(t *testing.T) {
	t.Parallel()
	for _, retried := range []string{"root", "child"} {
		b := setup(t)
		task, h := protocol.TaskID("t"), b.runningAs("t")
		if retried == "child" {
			task, h = b.child(h, "c")
		}
		h.effect("old", compensated)
		b.noError(b.keep("t", "ann"))
		b.noError(b.retry(store.RetryTask{TaskID: task}))
		h = b.acquire(b.activeRun(task), ttl)
		added := h.effect("new", compensated)
		b.wantPlan(task, false, "undo:new")
		b.cancel(h.lease.RunID)
		b.wantUndoing(h, added)
	}
}

func TestCodeMayStillUndoAKeptEffectAfterARetry(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.runningAs("t").effect("deposit", compensated)
	b.noError(b.keep("t", "ann"))
	b.resumed("t").call("deposit.undo", `"undoes": "deposit"`, protocol.OperationPrepared)
	b.wantStates("t", "deposit:being_undone")
	if found := b.findings("operator"); slices.ContainsFunc(found, func(f store.Finding) bool { return f.Severity == "error" }) {
		t.Errorf("the doctor reports %+v", found)
	}
	b.wantPlan("t", false, "")
}

func TestKeepingEffectsLetsStartedUndosGoOn(t *testing.T) {
	t.Parallel()
	b := setup(t)
	root := b.runningAs("t")
	_, child := b.child(root, "c")
	effect := child.effect("a", compensated)
	child.must(store.WriteFail, nil)
	if err := b.keep(protocol.TaskID("compensate/"+child.lease.RunID.String()), "ann"); !errors.Is(err, protocol.ErrNotAllowed) {
		t.Errorf("keep the effects of an undo: %v", err)
	}
	b.noError(b.keep("t", "ann"))
	b.compensation(child).undo(effect, protocol.OperationSucceeded)
	b.wantStates("t", "a:undone")
}

func TestKeepingEffectsIsRefused(t *testing.T) {
	t.Parallel()
	b := setup(t)
	task, child := b.child(b.runningAs("t"), "c")
	b.finishNext(child.undoable("wire", b.tool(), `{"class":"none","second_person":true}`).Tool, protocol.OperationSucceeded)
	for _, c := range []struct {
		task protocol.TaskID
		by   string
		want error
	}{
		{"absent", "ann", protocol.ErrNotFound},
		{task, "ann", protocol.ErrNotAllowed},
		{"t", "ann", protocol.ErrSecondPerson},
		{"t", "Ann", protocol.ErrSecondPerson},
	} {
		if err := b.keep(c.task, c.by); !errors.Is(err, c.want) {
			t.Errorf("%s by %s: %v, want %v", c.task, c.by, err, c.want)
		}
	}
	b.wantStates("t", "wire:standing")
	b.finishNext(child.undoable("later", b.tool(), `{"class":"none","second_person":true}`).Tool, protocol.OperationSucceeded)
	b.noError(b.keep("t", "bob"))
	b.wantStates("t", "wire:given_up later:given_up")
}

func TestKeptJobIsNotCancelled(t *testing.T) {
	t.Parallel()
	b := setup(t)
	_, sent, s := b.expiredClaim(cancellable)
	b.noError(b.keep(protocol.TaskID(s.task), "ann"))
	if claim, err := b.reconciler.GrantCancel(b.ctx, b.take(sent.Tool).Claim, protocol.NewCallID(), time.Second); !errors.Is(err, protocol.ErrNotAllowed) {
		t.Errorf("granted %+v, %v", claim, err)
	}
}
