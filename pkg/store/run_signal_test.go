//go:build ci

package store_test

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func receiving(e protocol.Event) func(*store.Write) {
	return withPayload(fmt.Sprintf(`{"received": {"event_id": %d}}`, e.ID))
}

// failAndRetry fails a run and returns the task's next one.
func (b *bundle) failAndRetry(h *held, task protocol.TaskID, fresh bool) *held {
	b.t.Helper()
	h.must(store.WriteFail, nil)
	b.noError(b.retry(store.RetryTask{TaskID: task, Fresh: fresh}))
	return b.acquire(b.activeRun(task), ttl)
}

func TestRefusedSignalChangesNothing(t *testing.T) {
	t.Parallel()
	b := setup(t)
	live, finished := b.running().lease.RunID, b.running()
	finished.must(store.WriteComplete, nil)
	b.text(`INSERT INTO leasehold.run_events (run_id, task_id, name, key, data, created_at)
		SELECT run_id, task_id, 'full', i, '1', now() FROM leasehold.agent_runs, generate_series(1, 10000) i WHERE run_id = $1 RETURNING name`, live.String())
	for _, c := range []struct {
		signal store.Signal
		want   error
		text   string
	}{
		{store.Signal{RunID: live, Name: "a/b"}, protocol.ErrInvalid, "name: "},
		{store.Signal{RunID: live, Name: "go", Key: "\x00"}, protocol.ErrInvalid, "key: "},
		{store.Signal{RunID: live, Name: "go", Data: []byte(`{`)}, protocol.ErrInvalid, "data: "},
		{store.Signal{RunID: live, Name: "go", Data: fmt.Appendf(nil, "%q", strings.Repeat("x", protocol.MaxSignalBytes))}, protocol.ErrInvalid, "1 MiB"},
		{store.Signal{RunID: live, Name: "go", Question: "ask"}, protocol.ErrConflict, "not open"},
		{store.Signal{RunID: live, Name: "full", Key: "1"}, protocol.ErrConflict, "other data"},
		{store.Signal{RunID: live, Name: "full"}, protocol.ErrNotAllowed, "10,000"},
		{store.Signal{RunID: finished.lease.RunID, Name: "go"}, protocol.ErrTerminal, "signal run"},
		{store.Signal{TaskID: "none", Name: "go"}, protocol.ErrNotFound, "signal task"},
	} {
		if _, err := b.operator.SendSignal(b.ctx, c.signal, sender); !errors.Is(err, c.want) || !strings.Contains(err.Error(), c.text) {
			t.Errorf("got %v, want %v with %q", err, c.want, c.text)
		}
	}
	if n := b.text(`SELECT count(*)::text FROM leasehold.run_events`); n != "10000" {
		t.Errorf("%s events are stored", n)
	}
}

func TestSignalKeyDeduplicatesAfterRetryOnlyIfReceivedAndResumed(t *testing.T) {
	t.Parallel()
	b := setup(t)
	send := func(when string, duplicate bool) {
		t.Helper()
		if got, err := b.operator.SendSignal(b.ctx, store.Signal{TaskID: "t", Name: "go", Key: "k"}, sender); err != nil || got.Duplicate != duplicate {
			t.Fatalf("%s: %+v, %v", when, got, err)
		}
	}
	h := b.runningAs("t")
	send("first", false)
	send("second", true)
	h = b.failAndRetry(h, "t", false)
	if len(b.events(h, "go")) > 0 {
		t.Fatal("a signal for the old run reached the new one")
	}
	send("never received", false)
	h.must(store.WriteEvent, receiving(b.events(h, "go")[0]))
	h = b.failAndRetry(h, "t", false)
	send("received by the resumed run", true)
	h = b.failAndRetry(h, "t", true)
	send("fresh run", false)
	h.must(store.WriteComplete, nil)
	send("finished run", true)
}

func TestEventIsReceivedOnceAndOnlyByItsRun(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.running()
	b.signal(h.lease.RunID, "go")
	receipt := receiving(b.events(h, "go")[0])
	foreign := b.running().write(store.WriteEvent, receipt).Err
	h.must(store.WriteEvent, receipt)
	if twice := h.write(store.WriteEvent, receipt).Err; !errors.Is(foreign, protocol.ErrInvalid) || !errors.Is(twice, protocol.ErrInvalid) {
		t.Errorf("by another run: %v; twice: %v", foreign, twice)
	}
}

func continuing(w *store.Write) {
	w.StepID, w.Payload = store.ContinueAsNew, []byte(`{"continued_with": 1}`)
}

func TestOnlySignalsToTheTaskFollowContinueAsNew(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := b.runningAs("t")
	for range 30 {
		b.signal(h.lease.RunID, "to-run")
		var sending sync.WaitGroup
		sending.Go(func() {
			if _, err := b.operator.SendSignal(b.ctx, store.Signal{TaskID: "t", Name: "to-task"}, sender); err != nil {
				t.Error(err)
			}
		})
		h.must(store.WriteComplete, continuing)
		sending.Wait()
		h = b.acquire(b.activeRun("t"), ttl)
	}
	if got := b.text(`SELECT count(*) || ' ' || min(name) FROM leasehold.run_events WHERE run_id = $1`, h.lease.RunID.String()); got != "30 to-task" {
		t.Errorf("the last run has %s", got)
	}
}

func TestParkNeverMissesAnEvent(t *testing.T) {
	t.Parallel()
	b := setup(t)
	for i := range 60 {
		h := b.running()
		name, arrive := "go", func() { b.signal(h.lease.RunID, "go") }
		if i%2 == 1 {
			task, child := b.child(h, "c")
			child.must(store.WriteComplete, nil)
			name, arrive = string(task), b.relay
		}
		var arriving sync.WaitGroup
		arriving.Go(arrive)
		if i < 2 {
			arriving.Wait()
		}
		parked := h.write(store.WritePark, withPayload(fmt.Sprintf(`{"events": [%q, "other"], "any": true}`, name)))
		arriving.Wait()
		b.relay()
		if parked.Err != nil || parked.Ready == b.queued(h.lease.RunID) {
			t.Fatalf("%s: park returned %+v; it must be ready, or the run queued", name, parked)
		}
	}
}
