//go:build ci

package store_test

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func (b *bundle) wantStatus(task protocol.TaskID, want protocol.RunStatus) {
	b.t.Helper()
	if got := b.view(b.activeRun(task)).Status; got != want {
		b.t.Errorf("%s is %s, want %s", task, got, want)
	}
}

func TestRetryResumesInheritedChildren(t *testing.T) {
	t.Parallel()
	for _, fresh := range []bool{false, true} {
		t.Run(fmt.Sprint("fresh ", fresh), func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			h := b.runningAs("t")
			task, child := b.child(h, "c")
			grandchild, _ := b.child(child, "g")
			b.continued(child, task)
			dropped, _ := b.child(h, "dropped")
			h.cancelChild(dropped)
			h = b.continued(h, "t")
			own, _ := b.child(h, "own")
			for range 2 {
				h.must(store.WriteFail, nil)
				b.noError(b.retry(store.RetryTask{TaskID: "t", Fresh: fresh, RepeatEffects: fresh}))
				b.relay()
				b.wantStatus(task, protocol.RunPending)
				b.wantStatus(grandchild, protocol.RunPending)
				b.wantStatus(dropped, protocol.RunCancelled)
				b.wantStatus(own, protocol.RunCancelled) // a replay adopts it
				h = b.acquire(b.activeRun("t"), ttl)
				if v := b.view(b.activeRun(task)); v.ResumedFrom == nil || *v.Parent != h.lease.RunID {
					t.Errorf("the child is %+v", v)
				}
			}
			b.requireHealthy()
		})
	}
}

func TestRetryIsRefusedWhileADescendantHasYetToBeCancelled(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.runningAs("t")
	_, child := b.child(h, "c")
	task, grandchild := b.child(child, "g")
	unlock := b.lockRun(grandchild)
	h.must(store.WriteFail, nil)
	if err := b.retry(store.RetryTask{TaskID: "t"}); !errors.Is(err, protocol.ErrRunLive) {
		t.Errorf("retry: %v", err)
	}
	unlock()
	b.noError(b.retry(store.RetryTask{TaskID: "t"}))
	b.wantStatus(task, protocol.RunCancelled)
}

func TestRetryOfAChildIsRefusedIfItsParentMayHaveActed(t *testing.T) {
	t.Parallel()
	const live, acted, restarted = "is still running", "has acted", "was retried fresh"
	// Each script lists the actions of child "c"'s parent and maps to the expected error text.
	for script, want := range map[string]string{
		"":                                      live,
		"fail resume":                           live,
		"fail":                                  "",
		"complete":                              "",
		"continue":                              "",
		"plan other-error fail":                 "",
		"plan error withdraw fail":              "",
		"error fail resume adopt withdraw fail": "",
		"cancel withdraw fail":                  "",
		"error complete":                        acted,
		"error complete archive":                acted,
		"error continue":                        acted,
		"cancel fail":                           acted,
		"error fail resume fail":                acted,
		"error plan withdraw fail":              acted,
		"error send withdraw fail":              acted,
		"error child withdraw fail":             acted,
		"error withdraw fail resume plan fail":  acted,
		"error withdraw fail resume error fail": acted,
		"fail fresh":                            restarted,
	} {
		t.Run(script, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			h := b.runningAs("t")
			task, child := b.child(h, "c")
			grandchild, _ := b.child(child, "g")
			for action := range strings.FieldsSeq(script) {
				h = b.act(h, task, action)
			}
			b.relay()
			if b.view(child.lease.RunID).FinishedAt == nil {
				child.must(store.WriteFail, nil)
			}
			// The grandchild's parent never saw its cancellation, so the top-level task's actions
			// decide for both.
			for _, id := range []protocol.TaskID{grandchild, task} {
				err := b.retry(store.RetryTask{TaskID: id})
				if want == "" {
					b.noError(err)
				} else if !errors.Is(err, protocol.ErrNotAllowed) || !strings.Contains(err.Error(), `"t" `+want) || !strings.Contains(err.Error(), "--repeat-effects") {
					t.Errorf("retry %s: %v", id, err)
				}
			}
			if want != "" {
				b.noError(b.retry(store.RetryTask{TaskID: task, RepeatEffects: true}))
			}
		})
	}
}

// act makes the task "t" take one action, and returns its active run.
func (b *bundle) act(h *held, child protocol.TaskID, action string) *held {
	switch action {
	case "error":
		h.record(store.WriteNote, "c", `{"note": {"error": {"message": "failed"}}}`)
	case "other-error":
		h.record(store.WriteNote, "other", `{"note": {"error": {"message": "failed"}}}`)
	case "withdraw":
		h.record(store.WriteNote, "", `{"note": {"retry": ["x", "c"]}}`)
	case "cancel":
		h.cancelChild(child)
	case "adopt":
		h.record(store.WriteEvent, "c", fmt.Sprintf(`{"child": {"task_id": %q, "adopt": true}}`, child))
	case "plan":
		h.plan("fallback", "pay", keyed)
	case "child":
		b.child(h, "fallback")
	case "send":
		h.must(store.WriteEvent, sending(child, 1))
	case "archive":
		b.age("2 hours")
		b.archive(afterAnHour)
	case "continue":
		return b.continued(h, "t")
	case "resume", "fresh":
		b.noError(b.retry(store.RetryTask{TaskID: "t", Fresh: action == "fresh", RepeatEffects: action == "fresh"}))
		return b.acquire(b.activeRun("t"), ttl)
	default:
		h.must(store.WriteKind(action), nil)
	}
	return h
}

func TestRetryOfAChildIgnoresAncestorsAboveASucceededParent(t *testing.T) {
	t.Parallel()
	b := setup(t)
	_, middle := b.child(b.running(), "m")
	task, child := b.child(middle, "c")
	middle.must(store.WriteComplete, nil)
	child.must(store.WriteFail, nil)
	b.noError(b.retry(store.RetryTask{TaskID: task}))
}

func (b *bundle) wantUnreceived(h *held, want map[string]int) {
	b.t.Helper()
	if got := b.view(h.lease.RunID).UnreceivedSignals; !maps.Equal(got, want) {
		b.t.Errorf("unreceived signals: %v, want %v", got, want)
	}
}

func TestEndedRunReportsItsUnreceivedSignals(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.runningAs("t")
	_, child := b.child(h, "c")
	child.must(store.WriteComplete, nil)
	b.relay()
	for _, name := range []string{"a", "a", "a", "b"} {
		b.signal(h.lease.RunID, name)
	}
	h.must(store.WriteEvent, receiving(b.events(h, "a")[0]))
	b.wantUnreceived(h, nil)
	b.failAndRetry(h, "t", false).must(store.WriteComplete, nil)
	b.wantUnreceived(h, map[string]int{"a": 2, "b": 1})
	b.wantInfo("signal-unreceived", 2)
	b.age("2 hours")
	b.archive(afterAnHour)
	b.wantUnreceived(h, map[string]int{"a": 2, "b": 1})
	records, err := dbquery.StepRecords[store.JournalEntry](b.ctx, b.operator.Pool(), h.lease.RunID)
	b.noError(err)
	if buffered, _ := protocol.Lookup(records[len(records)-1].Payload, "/buffered/a"); string(buffered) != "2" {
		t.Errorf("the archived run's steps count %q signals named a, want 2", buffered)
	}
}

func TestRetryKeepsSignalsInOrderWithTheirKeys(t *testing.T) {
	t.Parallel()
	for _, fresh := range []bool{false, true} {
		b := setup(t)
		old := b.runningAs("t")
		send := func(key string) bool {
			sent, err := b.operator.SendSignal(b.ctx, store.Signal{TaskID: "t", Name: "go", Key: key, Data: []byte(key)}, sender)
			b.noError(err)
			return sent.Duplicate
		}
		send("1")
		send("2")
		old.must(store.WriteFail, nil)
		b.noError(b.retry(store.RetryTask{TaskID: "t", Fresh: fresh, KeepSignals: true}))
		b.wantUnreceived(old, nil)
		h := b.acquire(b.activeRun("t"), ttl)
		for _, want := range []string{"1", "2"} {
			duplicate, got := send(want), b.events(h, "go")
			if !duplicate || len(got) != 1 || string(got[0].Data) != want {
				t.Fatalf("fresh %t: duplicate %t, and the run has %+v", fresh, duplicate, got)
			}
			h.must(store.WriteEvent, receiving(got[0]))
		}
		b.requireHealthy()
	}
}

func TestAdoptionResumesACancelledChildWithItsSignals(t *testing.T) {
	t.Parallel()
	b := setup(t)
	parent := b.runningAs("t")
	task, child := b.child(parent, "c")
	b.signal(child.lease.RunID, "go")
	parent = b.failAndRetry(parent, "t", false)
	parent.must(store.WriteEvent, adopting(task))
	b.relay()
	child = b.acquire(b.activeRun(task), ttl)
	if got := b.events(child, "go"); len(got) != 1 {
		t.Errorf("the resumed child has %+v", got)
	}
	child.must(store.WriteComplete, withPayload(`7`))
	b.relay()
	if got := b.events(parent, string(task)); len(got) != 1 || string(got[0].Data) != "7" {
		t.Errorf("the new parent has %+v", got)
	}
}
