package reconciler_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

func TestPausedToolGetsQueriesButNoResends(t *testing.T) {
	t.Parallel()
	b := setup(t)
	ann := store.Actor{Name: "ann", Reason: "their status page is red"}
	asked := b.unknownOperation(t, "wire", queried(), tools.Unknown, true)
	sent := b.unknownOperation(t, "pay", keyed(), tools.Unknown, false)
	for _, tool := range []string{"wire", "pay"} {
		if _, err := b.Operator.HoldTool(t.Context(), store.ToolHold{Tool: tool, For: time.Hour, Actor: ann}); err != nil {
			t.Fatal(err)
		}
	}
	ledgertest.Run(t, b.reconciler(t, fast(), nil, b.tool(t, "pay", keyed(), 4, nil), b.tool(t, "wire", queried(), 4, nil)))
	b.awaitStatus(asked, protocol.OperationSucceeded)
	b.Until("three refused re-sends", func() bool {
		n := 0
		b.events.read(func(x *events) { n = x.refused })
		return n >= 3
	})
	if s := b.Status(sent); s != protocol.OperationUnknown || b.remote.Arrivals(sent) != 0 || b.Column(sent, "attention") != "null" {
		t.Errorf("of a paused tool: %s, %d arrivals, attention %s", s, b.remote.Arrivals(sent), b.Column(sent, "attention"))
	}
	var paused, queues int
	b.Until("a measurement", func() bool {
		b.events.read(func(x *events) { paused, queues = len(x.stats.PausedTools), len(x.stats.PausedQueues) })
		return paused == 2
	})
	if queues != 0 {
		t.Errorf("%d queues are said to be paused", queues)
	}
	if err := b.Operator.ReleaseTool(t.Context(), "pay", ann); err != nil {
		t.Fatal(err)
	}
	b.awaitStatus(sent, protocol.OperationSucceeded)
	if b.remote.Effects(sent) != 1 || b.Column(sent, "resolved_by") != "retry" {
		t.Errorf("%d effects, resolved by %s", b.remote.Effects(sent), b.Column(sent, "resolved_by"))
	}
}
