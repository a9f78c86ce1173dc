package tracing_test

import (
	"context"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/google/uuid"
	"go.opentelemetry.io/otel/trace"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tracing"
)

// everySpan creates each span that the roles create for a run.
func everySpan(ctx context.Context, t *tracing.Tracer, run protocol.RunID) {
	lease := protocol.Lease{RunID: run, Epoch: 1}
	inner, s := t.Execution(ctx, tracing.Execution{Lease: lease, TaskID: "task", Workflow: "plan", Attempt: 1})
	s.TakenOver(time.Second)
	if s.Sampled() {
		s.Link("00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01")
	}
	s.Wrote("step", "a", 2)
	s.Refused("lease_lost")
	s.RunEnded(protocol.RunSucceeded, time.Minute)
	call := tracing.Call{RunID: run, OperationID: "op", StepID: "a", Tool: "pay", Attempt: 1, Waited: time.Second}
	_, c := t.Call(inner, "call", call)
	_, _ = tracing.TraceParent(inner), tracing.Kept(inner)
	c.Answered("unknown", true)
	c.End()
	_, d := t.Doubt(ctx, call)
	d.Settled(protocol.OperationSucceeded, "query")
	d.End()
	t.ClaimExpired(ctx, call, 3)
	t.LeaseExpired(ctx, lease, time.Second)
	t.RunEnded(tracing.Ended{RunID: run, TaskID: "task", Workflow: "plan", Status: protocol.RunCancelled, Age: time.Second})
	s.End()
}

// Not parallel: allocations are counted for the whole process.
func TestNilTracerDoesNotAllocate(t *testing.T) {
	ctx, run := t.Context(), protocol.RunID(uuid.New())
	if n := testing.AllocsPerRun(100, func() { everySpan(ctx, nil, run) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkOff(b *testing.B) {
	b.ReportAllocs()
	ctx, run := b.Context(), protocol.RunID(uuid.New())
	for b.Loop() {
		everySpan(ctx, nil, run)
	}
}

// The SDK's sampler compares the first bits of the ID's second half. In a UUID they are always 10,
// so it would keep every run or none.
func TestOneInSamplesAtConfiguredRate(t *testing.T) {
	t.Parallel()
	const runs = 20_000
	random := rand.NewChaCha8([32]byte{}) // with a random seed, about one sample in 200 is outside the bounds
	for _, n := range []int{1, 2, 10, 100} {
		kept := 0
		for range runs {
			id, err := uuid.NewV7FromReader(random)
			if err != nil {
				t.Fatal(err)
			}
			if tracing.OneIn(n, trace.TraceID(id)) {
				kept++
			}
		}
		if want := runs / n; kept < want*8/10 || kept > want*12/10 && n > 1 {
			t.Errorf("one in %d: %d of %d", n, kept, runs)
		}
	}
}
