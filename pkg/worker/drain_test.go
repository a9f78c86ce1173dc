package worker_test

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// longDrain exceeds limit, so a test fails if its worker needs the drain timeout to stop. The worker
// then still stops during the cleanup, which could not close the store otherwise.
const longDrain = limit * 3 / 2

func TestDrainReleasesWaitingRunWithoutUsingAnAttempt(t *testing.T) {
	t.Parallel()
	waits := map[string]workflow.Workflow{
		"for an operation": calls(1),
		"for a sleep": workflow.Define("calls", func(ctx context.Context, r *workflow.Run, _ json.RawMessage) (any, error) {
			return 1, r.Sleep(ctx, "nap", time.Hour)
		}),
	}
	for name, wf := range waits {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			cfg := fast()
			cfg.DrainTimeout = longDrain
			cfg.ParkAfter = 2 * time.Hour // only the drain releases the run
			run := b.create(t, store.NewTask{Workflow: "calls", MaxAttempts: 2})
			for range 4 { // more rolling restarts than the run has attempts
				w := b.start(t, cfg, b.open(t, "worker", 4), wf)
				b.await(t, run, "the run to be waiting", func(r row) bool { return r.Owned && r.Revision == 2 })
				w.stop()
				w.wait(t)
				if r := b.run(t, run); r.Status != "running" || r.Owned || !r.Queued || r.Attempts != 0 {
					t.Fatalf("after the drain the run is %+v, want it queued with no attempt charged", r)
				}
			}
			b.serve(t, echo)
			b.alter(t, endSleepsSQL)
			b.start(t, cfg, b.open(t, "worker", 4), wf)
			b.awaitStatus(t, run, protocol.RunSucceeded)
		})
	}
}

func TestDrainFinishesAndSavesRunningStep(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := newHeld()
	wf := workflow.Define("held", func(ctx context.Context, r *workflow.Run, _ json.RawMessage) (any, error) {
		if _, err := h.Run(ctx, r); err != nil {
			return nil, err
		}
		return workflow.Do(ctx, r, "next", func(context.Context) (any, error) { return "next", nil })
	})
	w := b.start(t, fast(), b.open(t, "worker", 4), wf)
	run := b.create(t, store.NewTask{Workflow: "held"})
	<-h.began
	w.stop()
	eventually(t, "the drain to begin", func() bool { return b.log.count("worker is draining") == 1 }, func() any { return b.log.all() })
	close(h.release)
	w.wait(t)
	if r := b.run(t, run); b.kinds(t, run) != "start step" || r.Owned || !r.Queued {
		t.Errorf("journal %q, run %+v; want the step saved and the run queued before the next one", b.kinds(t, run), r)
	}
}

func TestDrainCancelsAndReleasesRunAfterTimeout(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := newHeld()
	cfg := fast()
	cfg.DrainTimeout = 100 * time.Millisecond
	w := b.start(t, cfg, b.open(t, "worker", 4), h)
	run := b.create(t, store.NewTask{Workflow: "held"})
	<-h.began
	w.stop()
	w.wait(t)
	if r := b.run(t, run); r.Status != "running" || r.Owned || !r.Queued || r.Attempts != 0 {
		t.Errorf("run is %+v, want it queued with no attempt charged", r)
	}
}

func TestDrainDoesNotReleaseRunWhoseCodeIsStuck(t *testing.T) {
	t.Parallel()
	b := setup(t)
	began, release := make(chan struct{}), make(chan struct{})
	t.Cleanup(func() { close(release) })
	cfg := fast()
	cfg.DrainTimeout = 50 * time.Millisecond
	w := b.start(t, cfg, b.open(t, "worker", 4), workflow.Define("deaf", func(context.Context, *workflow.Run, json.RawMessage) (any, error) {
		close(began)
		<-release
		return 1, nil
	}))
	run := b.create(t, store.NewTask{Workflow: "deaf"})
	<-began
	w.stop()
	w.wait(t)
	if r := b.run(t, run); r.Status != "running" || r.Queued {
		t.Errorf("run is %+v, want it to wait for the end of its lease", r)
	}
	if b.log.count("run abandoned", run.String()) != 1 {
		t.Errorf("the log does not say so:\n%s", b.log.all())
	}
}

func TestRunCancelledDuringDrainIsNotRequeued(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h := newHeld()
	cfg := fast()
	cfg.DrainTimeout = longDrain
	w := b.start(t, cfg, b.open(t, "worker", 4), h)
	run := b.create(t, store.NewTask{Workflow: "held"})
	<-h.began
	w.stop()
	if err := b.operator.CancelRun(t.Context(), run, store.Actor{Name: "test", Reason: "test"}); err != nil {
		t.Fatal(err)
	}
	w.wait(t)
	if r := b.run(t, run); r.Status != "cancelled" || r.Queued {
		t.Errorf("run is %+v, want it cancelled and not queued", r)
	}
}
