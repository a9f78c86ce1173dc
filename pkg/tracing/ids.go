package tracing

import (
	"context"
	"encoding/binary"
	"math/rand/v2"

	"go.opentelemetry.io/otel/trace"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// rootKey is the context key of the run whose root span is being created.
type rootKey struct{}

// IDs is an IDGenerator for the OpenTelemetry SDK. A run's root span gets IDs derived from the run ID, so that every
// process can use that span as a parent. All other IDs are random.
type IDs struct{}

// NewIDs returns the ids of a root span.
func (g IDs) NewIDs(ctx context.Context) (trace.TraceID, trace.SpanID) {
	if run, ok := ctx.Value(rootKey{}).(protocol.RunID); ok {
		return trace.TraceID(run), rootSpan(run)
	}
	var id trace.TraceID
	binary.BigEndian.PutUint64(id[:8], random())
	binary.BigEndian.PutUint64(id[8:], random())
	return id, g.NewSpanID(ctx, id)
}

// NewSpanID returns the id of any other span.
func (IDs) NewSpanID(context.Context, trace.TraceID) (id trace.SpanID) {
	binary.BigEndian.PutUint64(id[:], random())
	return id
}

// random returns a non-zero number, because zero is not a valid ID.
func random() uint64 { return rand.Uint64N(1<<64-1) + 1 }

// OneIn reports whether id is sampled at a rate of one in n. It uses the last 56 bits, which are
// random in a version 7 UUID and in a W3C Trace Context Level 2 ID. All processes and collectors
// therefore keep the same traces.
func OneIn(n int, id trace.TraceID) bool {
	const space = 1 << 56
	return binary.BigEndian.Uint64(id[8:])%space < space/uint64(max(1, n))
}
