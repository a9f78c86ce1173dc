//go:build ci

package store_test

import (
	"slices"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestDischargedAndUndoneCallsAreNotCompensated(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.runningAs("t")
	h.effect("discharged", compensated)
	h.record(store.WriteEvent, "discharged/discharge", `{"discharge": "discharged"}`)
	h.effect("undone", compensated)
	h.effect("undo", `"undoes": "undone"`)
	first := h
	h = b.failAndRetry(h, "t", false)
	b.wantUndoing(first)
	b.requireHealthy()

	rejected, unsent := h.effect("rejected", compensated), h.effect("unsent", compensated)
	h.call("undo-rejected", `"undoes": "rejected"`, protocol.OperationFailedFinal)
	h.call("undo-unsent", `"undoes": "unsent"`, protocol.OperationPrepared)
	h.must(store.WriteFail, nil)
	b.wantUndoing(h, unsent, rejected)
	b.requireHealthy()
}

func TestDischargeDoesNotApplyAfterContinueAsNew(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.runningAs("t")
	h.effect("charge", inherited)
	h.record(store.WriteEvent, "charge/discharge", `{"discharge": "charge"}`)
	h = b.continued(h, "t")
	second := h.effect("charge", inherited)
	h.must(store.WriteFail, nil)
	b.wantUndoing(h, second)
	b.wantStanding(h)
}

func TestCompensationWaitsForTheWorkflowsOwnUndo(t *testing.T) {
	t.Parallel()
	for end, want := range map[protocol.OperationStatus]string{protocol.OperationSucceeded: "cancelled", protocol.OperationFailedFinal: "succeeded"} {
		t.Run(string(end), func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			h := b.running()
			h.effect("charge", compensated)
			undo := h.call("refund", `"undoes": "charge"`, protocol.OperationPrepared).Claim.OperationID
			op := b.shown(undo)
			_, err := b.operator.AmendOperation(b.ctx, amendment(store.NewOperation{ID: undo, Digest: op.Digest}, `{"do":"less"}`))
			b.noError(err)
			amended := b.claim(op.Tool, 1, ttl)[0]
			h.must(store.WriteFail, nil)
			compensation := b.compensation(h)
			before := b.originals(compensation)
			b.finish(amended, end)
			if got := append(before, b.originals(compensation)...); !slices.Equal(got, []string{"unknown", want}) {
				t.Errorf("the original is %q", got)
			}
			b.requireHealthy()
		})
	}
}

func TestFailedRunUndoesInheritedCallsAndReportsTheOthers(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.runningAs("t")
	earlier, earlierPlain := h.effect("a", inherited), h.effect("b", compensated)
	_, done := b.child(h, "done")
	archived, archivedPlain := done.effect("a", inherited), done.effect("b", compensated)
	done.effect("without", "")
	_, detached := b.child(done, "detached")
	running := detached.effect("a", inherited)
	_, deep := b.child(done, "deep")
	done.must(store.WriteComplete, nil)
	h = b.continued(h, "t")
	b.age("48 hours")
	if moved := b.archive(afterAnHour); moved.Tasks != 1 {
		t.Fatalf("archived %+v", moved)
	}
	own, deeper := h.effect("a", compensated), deep.effect("a", inherited)
	deep.must(store.WriteComplete, nil)
	_, live := b.child(h, "live")
	_, belowLive := b.child(live, "below")
	ofLive, plainOfLive := belowLive.effect("a", inherited), belowLive.effect("b", compensated)
	belowLive.must(store.WriteComplete, nil)

	h.must(store.WriteFail, nil)
	b.wantUndoing(h, deeper, own, archived, earlier)
	b.wantStanding(h, earlierPlain, archivedPlain, running)
	// The undos wait until the live child's are done.
	if got := b.originals(b.compensation(h)); !slices.Equal(got, slices.Repeat([]string{"unknown"}, 4)) {
		t.Errorf("the originals are %q", got)
	}
	b.relay()
	b.wantUndoing(live, ofLive)
	b.wantStanding(live, plainOfLive)
	b.wantStanding(h, earlierPlain, archivedPlain, running)
	b.wantInfo("standing-effect", 4)
}

// wantInfo checks that doctor reports no error, and this many rows of one check as information.
func (b *bundle) wantInfo(code string, total int64) {
	b.t.Helper()
	b.requireHealthy()
	found := b.findings("auditor")
	if !slices.ContainsFunc(found, func(f store.Finding) bool {
		return f.Code == code && f.Total == total && f.Severity == store.SeverityInfo
	}) {
		b.t.Errorf("doctor found %+v, want %d of %s", found, total, code)
	}
}

func TestInheritedCallIsUndoneOnce(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.runningAs("t")
	first := h.effect("a", inherited)
	task, child := b.child(h, "c")
	second := child.effect("a", inherited)
	b.continued(child, task).must(store.WriteComplete, nil)
	h = b.continued(h, "t")
	h.must(store.WriteFail, nil)
	b.wantUndoing(h, second, first)
	b.compensation(h).must(store.WriteComplete, nil)
	for _, task := range []protocol.TaskID{"t", task} {
		b.wantRefusal(store.RetryTask{TaskID: task, Fresh: true, RepeatEffects: true}, "chain_compensated")
	}
}

func TestFreshRunDoesNotUndoTheRunThatItRepeats(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.runningAs("t")
	h.effect("a", inherited)
	h.must(store.WriteComplete, withPayload(`{"continued_with": "only a result"}`))
	b.noError(b.retry(store.RetryTask{TaskID: "t", Fresh: true, RepeatEffects: true}))
	h = b.acquire(b.activeRun("t"), ttl)
	h.must(store.WriteFail, nil)
	b.wantUndoing(h)
	b.wantStanding(h)
}

func TestOnlyTheLastRunReportsUncompensatedEffects(t *testing.T) {
	t.Parallel()
	b := setup(t)
	first := b.runningAs("t")
	_, child := b.child(first, "c")
	op := child.effect("a", compensated)
	child.must(store.WriteComplete, nil)
	b.wantStanding(first)
	second := b.failAndRetry(first, "t", false)
	b.cancel(second.lease.RunID)
	for range 2 {
		b.wantStanding(first)
		b.wantStanding(second, op)
		b.age("48 hours")
		b.archive(afterAnHour)
	}
}
