package worker_test

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/worker"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// minimalStore has only the required methods.
type minimalStore struct{ worker.Store }

func TestMinimalStoreRunsCallsAndLogsMissingMethods(t *testing.T) {
	t.Parallel()
	b := setup(t)
	st := b.open(t, "worker", 4)
	b.start(t, fast(), struct{ *store.Store }{st}, calls(1)).stop()
	if b.log.count("store lacks") != 0 {
		t.Errorf("a complete store was reported:\n%s", b.log.all())
	}
	b.start(t, fast(), minimalStore{st}, limitedWorkflow{sequence(1).workflow(), 1 << 20})
	b.serve(t, echo)
	b.awaitStatus(t, b.create(t, store.NewTask{Workflow: "w"}), protocol.RunSucceeded)
	if b.log.count("minimalStore", "ReadEvents, RelayChildUpdates:signals and children", "DecideRepeats", "ReadOperationsWithin", "TasksWithHiddenFields") != 1 {
		t.Errorf("want one line with the missing methods:\n%s", b.log.all())
	}
}

func TestNewRejectsOnceWithinWithoutDecideRepeats(t *testing.T) {
	t.Parallel()
	cfg := fast()
	cfg.Tools["once"] = tools.Capabilities{OnceWithinMS: 1000}
	_, err := worker.New(cfg, minimalStore{}, []workflow.Workflow{calls(1)}, slog.New(slog.DiscardHandler), worker.Metrics{})
	if !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("New = %v, want ErrUnsupported", err)
	}
}
