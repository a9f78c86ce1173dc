package reconciler_test

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/reconciler"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

// minimalStore has only the required methods.
type minimalStore struct{ reconciler.Store }

func TestNewLogsMissingStoreMethods(t *testing.T) {
	t.Parallel()
	logged := func(st reconciler.Store) string {
		var log strings.Builder
		if _, err := reconciler.New(fast(), st, ledgertest.Registry(t), slog.New(slog.NewTextHandler(&log, nil)), reconciler.Hooks{}); err != nil {
			t.Fatal(err)
		}
		return log.String()
	}
	if got := logged(struct{ *store.Store }{}); got != "" {
		t.Errorf("a complete store was reported: %s", got)
	}
	got := logged(minimalStore{})
	for _, want := range []string{"minimalStore", "DueSchedules, AdvanceSchedule:schedules", "DueTools", "GrantLimitedResend"} {
		if !strings.Contains(got, want) || strings.Count(got, "\n") != 1 {
			t.Errorf("want one line with %q, got: %s", want, got)
		}
	}
}

func TestMinimalStoreResolvesOperations(t *testing.T) {
	t.Parallel()
	b := setup(t)
	id := b.unknownOperation(t, "pay", queried(), tools.Unknown, true)
	ledgertest.Run(t, b.reconciler(t, fast(), minimalStore{b.Reconciler}, b.tool(t, "pay", queried(), 1, nil)))
	b.awaitStatus(id, protocol.OperationSucceeded)
}

func TestNewRejectsFleetLimitsWithoutFleetLimiter(t *testing.T) {
	t.Parallel()
	tool := ledgertest.Tool(t, "http://127.0.0.1:1", "pay", keyed(), 1, nil)
	tool.Fleet.Slots = 1
	_, err := reconciler.New(fast(), minimalStore{}, ledgertest.Registry(t, tool), logger(t), reconciler.Hooks{})
	if err == nil || !strings.Contains(err.Error(), "FleetLimiter") {
		t.Errorf("New = %v, want an error that names FleetLimiter", err)
	}
}
