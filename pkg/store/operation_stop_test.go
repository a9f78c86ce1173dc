//go:build ci

package store_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// startCall registers a call of a new tool, and claims it.
func (h *held) startCall(step, capabilities string) store.ClaimedOperation {
	h.b.t.Helper()
	return h.b.claim(h.plan(step, h.b.tool(), capabilities).Tool, 1, ttl)[0]
}

func (h *held) unwant(step protocol.StepID) {
	h.b.t.Helper()
	h.record(store.WriteEvent, step, fmt.Sprintf(`{"cancel": {"steps": [%q], "unwanted": %[1]q}}`, step))
}

func (b *bundle) valueOf(id protocol.OperationID, expression string) string {
	b.t.Helper()
	return b.text(fmt.Sprintf(`SELECT coalesce((%s)::text, 'null') FROM leasehold.tool_operations WHERE operation_id = '%s'`, expression, id))
}

func (b *bundle) resend(id protocol.OperationID) error {
	b.t.Helper()
	op, err := b.operator.GetOperation(b.ctx, id)
	b.noError(err)
	return b.operator.AuthorizeResend(b.ctx, id, op.Revision, false, ann)
}

// startsAfterRecheck is starts, once the ended runs that keep their slots are due for their next check.
func (b *bundle) startsAfterRecheck(want ...protocol.RunID) []*held {
	b.t.Helper()
	b.asSuperuser(`UPDATE leasehold.slot_updates SET due_at = now() WHERE ended`)
	return b.starts(want...)
}

func TestWorkflowMarksOnlyTheCallThatItCancels(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	cancelled, timedOut := h.startCall("cancelled", resumable), h.startCall("timed-out", resumable)
	h.record(store.WriteEvent, "timed-out", `{"cancel": {"steps": ["timed-out"], "timed_out": true}}`)
	h.unwant("cancelled")
	if r := b.renewClaim(cancelled.Claim, ""); r.Wanted || r.Stopped {
		t.Errorf("the cancelled call: %+v", r)
	}
	if r := b.renewClaim(timedOut.Claim, ""); !r.Wanted || r.Stopped {
		t.Errorf("the call that has timed out: %+v", r)
	}
	b.requireHealthy()
}

func TestStopOutranksACancelUntilAResend(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	c := h.startCall("copy", resumable)
	id, expiry := c.Claim.OperationID, b.valueOf(c.Claim.OperationID, "dispatch_until")
	for range 2 {
		b.noError(b.operator.StopOperation(b.ctx, id, ann))
	}
	b.cancel(h.lease.RunID)
	if r := b.renewClaim(c.Claim, "7"); !r.Stopped || !r.Wanted || b.valueOf(id, "progress") != "7" || b.valueOf(id, "dispatch_until") != expiry {
		t.Errorf("the renewal says %+v, and has moved the claim from %s to %s", r, expiry, b.valueOf(id, "dispatch_until"))
	}
	if got := b.text(`SELECT count(*)::text FROM leasehold.audit_log WHERE action = 'stop'`); got != "1" {
		t.Errorf("%s stops are audited", got)
	}
	b.crash(id)
	b.noError(b.resend(id))
	if r := b.renewClaim(b.grantResend(b.take(c.Tool), ttl), ""); r.Stopped || r.Wanted || r.Progress != "7" {
		t.Errorf("after the resend: %+v", r)
	}
}

func TestOnlyASentResumableCallCanBeStopped(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	done := h.startCall("done", resumable)
	b.finish(done, protocol.OperationSucceeded)
	for id, want := range map[protocol.OperationID]error{
		h.startCall("charge", keyed).Claim.OperationID: protocol.ErrNotAllowed,
		h.plan("unsent", b.tool(), resumable).ID:       protocol.ErrNotAllowed,
		done.Claim.OperationID:                         protocol.ErrTerminal,
		done.Claim.OperationID + "0":                   protocol.ErrNotFound,
	} {
		if err := b.operator.StopOperation(b.ctx, id, ann); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", id, err, want)
		}
	}
}

func TestKeepingEffectsStopsTheCallsOfTheFamily(t *testing.T) {
	t.Parallel()
	b := setup(t)
	root := b.runningAs("t")
	_, live := b.child(root, "live")
	task, ended := b.child(root, "ended")
	_, done := b.child(root, "done")
	_, detached := b.child(done, "detached")
	calls := map[string]store.ClaimedOperation{}
	for name, h := range map[string]*held{"root": root, "live": live, "ended": ended, "detached": detached} {
		calls[name] = h.startCall("copy", resumable)
	}
	done.must(store.WriteComplete, nil)
	root.cancelChild(task)
	b.relay()
	b.wantPlan("t", true, "stop:copy stop:copy stop:copy")
	b.noError(b.keep("t", "ann"))
	for name, c := range calls {
		if r := b.renewClaim(c.Claim, ""); !r.Wanted || r.Stopped == (name == "detached") {
			t.Errorf("%s: %+v", name, r)
		}
	}
	b.requireHealthy()
}

func TestGrandchildOfASucceededChildCanKeepItsEffects(t *testing.T) {
	t.Parallel()
	b := setup(t)
	root := b.runningAs("t")
	_, child := b.child(root, "c")
	task, grandchild := b.child(child, "g")
	grandchild.effect("a", compensated)
	if err := b.keep(task, "ann"); !errors.Is(err, protocol.ErrNotAllowed) {
		t.Errorf("while its parent is live: %v", err)
	}
	child.must(store.WriteComplete, nil)
	b.wantPlan(task, true, "keep:a")
	b.noError(b.keep(task, "ann"))
	b.wantCompensations("0")
	root.must(store.WriteComplete, nil)
}

func TestTerminatedCallFreesItsKeysAndGetsThemBackByAResend(t *testing.T) {
	t.Parallel()
	b := setup(t)
	const onResource = `{"class":"deterministic_id","on_cancel":"complete","max_request_ms":0,"heartbeat_ms":60000,"resource_key":"/amount"}`
	first := b.task(func(n *store.NewTask) { n.TaskID, n.ConcurrencyKey = "t", "k" })
	second := b.task(withKey("k", 0, 0))
	c := b.starts(first)[0].startCall("copy", onResource)
	id := c.Claim.OperationID
	b.crash(id)
	b.noError(b.keep("t", "ann"))
	stats, err := b.reconciler.LedgerStats(b.ctx)
	b.noError(err)
	if got := b.valueOf(id, "status || ' ' || (attention IS NULL AND settled_at IS NULL)"); got != "unknown true" || stats.UnknownByTool[c.Tool] > 0 {
		t.Errorf("the call is %s, and the metrics have %v", got, stats.UnknownByTool)
	}
	b.requireHealthy()

	wantRefused := func(why string) {
		t.Helper()
		if err := b.resend(id); !errors.Is(err, protocol.ErrNotAllowed) || !strings.Contains(err.Error(), why) {
			t.Fatalf("resend: %v, want a refusal about the %s", err, why)
		}
	}
	h := b.starts(second)[0]
	wantRefused("concurrency key")
	h.must(store.WriteComplete, nil)
	b.starts()
	b.running().plan("other", c.Tool, onResource)
	other := b.claim(c.Tool, 1, ttl)[0]
	wantRefused("resource_key")
	b.finish(other, protocol.OperationSucceeded)

	b.noError(b.resend(id))
	b.task(withKey("k", 0, 0))
	b.starts()
	b.running().plan("later", c.Tool, onResource)
	b.wantClaimed(c.Tool)
	if r := b.renewClaim(b.grantResend(b.take(c.Tool), ttl), ""); !r.Wanted || r.Stopped {
		t.Errorf("after the resend: %+v", r)
	}
}

func TestOnlyATerminatedCallIsArchivedAndPurged(t *testing.T) {
	t.Parallel()
	b := setup(t)
	for _, task := range []protocol.TaskID{"terminated", "stopped"} {
		h := b.runningAs(task)
		id := h.startCall("copy", resumable).Claim.OperationID
		b.crash(id)
		b.noError(b.operator.StopOperation(b.ctx, id, ann))
		if task == "stopped" {
			b.cancel(h.lease.RunID)
		} else {
			b.noError(b.keep(task, "ann"))
		}
	}
	b.age("2 hours")
	b.archive(afterAnHour)
	if got := b.text(`SELECT string_agg(task_id, ' ') FROM leasehold.archived_runs`); got != "terminated" {
		t.Errorf("archived: %s", got)
	}
	b.requireHealthy()
	b.purge(purgeAfterAnHour, nil)
	if got := b.text(`SELECT string_agg(attention, ' ') || count(*) FROM leasehold.all_operations`); got != "an operator has stopped it1" {
		t.Errorf("after the purge: %s", got)
	}
}

func TestConcurrencyKeyIsKeptForALateWrite(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		capabilities            string
		inChild, running, later bool
	}{
		"resumable":            {resumable, false, true, true},
		"resumable in a child": {resumable, true, true, true},
		"not resent":           {`{"class":"none","max_request_ms":0}`, false, true, false},
		"still in flight":      {`{"class":"none","max_request_ms":60000}`, false, true, true},
		"read":                 {`{"class":"none","read_only":true}`, false, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			first, second := b.task(withKey("k", 0, 0)), b.task(withKey("k", 0, 0))
			h := b.starts(first)[0]
			if c.inChild {
				_, h = b.child(h, "c")
			}
			id := h.startCall("write", c.capabilities).Claim.OperationID
			b.cancel(first)
			b.relay()
			if c.running {
				b.starts()
				b.crash(id)
			}
			if c.later {
				b.startsAfterRecheck()
				b.age("2 minutes")
				if c.capabilities == resumable {
					b.startsAfterRecheck()
					b.noError(b.operator.StopOperation(b.ctx, id, ann))
				}
			}
			b.startsAfterRecheck(second)
		})
	}
}

func TestConcurrencyKeyIsKeptAfterASuccessWhileAnEarlierAttemptCanAct(t *testing.T) {
	t.Parallel()
	b := setup(t)
	first, second := b.task(withKey("k", 0, 0)), b.task(withKey("k", 0, 0))
	h := b.starts(first)[0]
	c := h.startCall("charge", `{"class":"idempotency_key","retention_ms":86400000,"max_request_ms":60000,"repeatable":true}`)
	b.crash(c.Claim.OperationID)
	d := b.take(c.Tool)
	b.resolve(d, b.grantResend(d, ttl), protocol.OperationSucceeded, "retry", "succeeded")
	h.must(store.WriteComplete, nil)
	b.starts()
	b.asSuperuser(`BEGIN; SET LOCAL session_replication_role = replica;
		UPDATE leasehold.operation_journal SET evidence = jsonb_build_object('earlier_until', now()) WHERE kind = 'resend'; COMMIT`)
	b.startsAfterRecheck(second)
}

func TestParentLearnsOfAChildsEndAfterItsResumableCalls(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent := b.running()
	task, child := b.child(parent, "c")
	_, grandchild := b.child(child, "g")
	child.startCall("charge", keyed)
	c := grandchild.startCall("copy", resumable)
	parent.cancelChild(task)
	for _, want := range []int{0, 1} {
		b.relay()
		for _, name := range []string{string(task), "compensated/" + string(task)} {
			if got := b.events(parent, name); len(got) != want {
				t.Errorf("%s has the events %+v, want %d", name, got, want)
			}
		}
		if want == 0 {
			b.finish(c, protocol.OperationFailedFinal)
		}
	}
}

func TestUndosWaitForAResumableCallThatHasNoUndo(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	h.effect("create", compensated)
	c := h.startCall("copy", resumable)
	b.noError(b.operator.CancelRun(b.ctx, h.lease.RunID, store.Actor{Name: "ann", Reason: "test"}))
	undo := b.compensation(h)
	if got := b.originals(undo); !slices.Equal(got, []string{"unknown"}) {
		t.Errorf("while the call works, the undo reads %q", got)
	}
	if got := b.valueOf(c.Claim.OperationID, `operation_id = ANY (leasehold.calls_before_undo('compensate/' || run_id))`); got != "true" {
		t.Error("the views do not say what the undo waits for")
	}
	b.finish(c, protocol.OperationSucceeded)
	if got := b.originals(undo); !slices.Equal(got, []string{"succeeded"}) {
		t.Errorf("after the call, the undo reads %q", got)
	}
}

func TestTerminatedCallHoldsUpNoRecovery(t *testing.T) {
	t.Parallel()
	b := setup(t)
	c := b.runningAs("t").startCall("copy", resumable)
	b.noError(b.keep("t", "ann"))
	b.crash(c.Claim.OperationID)
	b.running() // loseHistory needs a lease
	b.loseHistory()
	if got := b.text(`SELECT leasehold.family_states('{t}')::text`); got != "{}" {
		t.Errorf("the family is %s", got)
	}
}
