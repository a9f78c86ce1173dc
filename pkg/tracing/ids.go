package tracing

import (
	"context"
	"encoding/binary"
	"math/rand/v2"

	"go.opentelemetry.io/otel/trace"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// rootKey is where a context names the run whose root span is to be made.
type rootKey struct{}

// IDs gives spans their ids: those of a run's root are the run's own, so that
// every process can name it as a parent; all others are random. It is an
// IDGenerator of OpenTelemetry's SDK.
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

// random is never zero, which would be no id.
func random() uint64 { return rand.Uint64N(1<<64-1) + 1 }

// OneIn reports whether id is among the traces of which one in n is kept. It
// looks at the 56 bits that are random in a version 7 UUID, as in every trace id
// of W3C's level 2, so that all processes, and collectors, keep the same ones.
func OneIn(n int, id trace.TraceID) bool {
	const space = 1 << 56
	return binary.BigEndian.Uint64(id[8:])%space < space/uint64(max(1, n))
}
