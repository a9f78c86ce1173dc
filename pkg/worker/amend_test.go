package worker_test

import (
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestRunContinuesWithAmendedRequest(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		parkAfter time.Duration
		journal   string
	}{
		"while it waits in process": {time.Minute, "start plan"},
		"while it is parked":        {50 * time.Millisecond, "start plan park"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t)
			cfg := fast()
			cfg.ParkAfter = tc.parkAfter
			b.start(t, cfg, b.open(t, "worker", 4), calls(1))
			run := b.create(t, store.NewTask{Workflow: "calls"})
			b.await(t, run, "the run to wait", func(row) bool { return strings.HasPrefix(b.kinds(t, run), tc.journal) })
			ops, err := b.operator.ListOperations(t.Context(), store.OperationFilter{RunID: run}, store.Page{})
			if err != nil || len(ops) != 1 {
				t.Fatalf("operations %v, %v", ops, err)
			}
			id, err := b.operator.AmendOperation(t.Context(), store.Amendment{
				OperationID: ops[0].OperationID, Digest: ops[0].Digest, Request: []byte(`"amended"`),
				Actor: store.Actor{Name: "ann", Reason: "another one"},
			})
			if err != nil {
				t.Fatal(err)
			}
			b.serve(t, echo)
			b.awaitStatus(t, run, protocol.RunSucceeded)
			op, err := b.operator.GetOperation(t.Context(), id)
			if err != nil || op.Status != protocol.OperationSucceeded || string(op.Result) != `"amended"` {
				t.Errorf("%+v, %v", op, err)
			}
			if got := b.kinds(t, run); !strings.HasPrefix(got, tc.journal) || strings.Count(got, "plan") != 1 {
				t.Errorf("journal %q", got)
			}
		})
	}
}
