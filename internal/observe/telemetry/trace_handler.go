package telemetry

import (
	"context"
	"log/slog"
	"slices"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// traceHandler adds a top-level trace_id to each log record that has run_id or operation_id. Either id determines the
// trace id, so a caller need not pass a context.Context that carries a trace.
type traceHandler struct {
	slog.Handler

	// known is true if WithAttrs has already added a trace_id.
	known bool
	// grouped is true inside a group. An id there is not a top-level key, so it gets no trace_id.
	grouped bool
}

// WithTrace wraps h so that records about a run get its trace_id.
func WithTrace(h slog.Handler) slog.Handler { return traceHandler{Handler: h} }

func (h traceHandler) Handle(ctx context.Context, r slog.Record) error {
	if h.known || h.grouped {
		return h.Handler.Handle(ctx, r)
	}
	var of traced
	r.Attrs(func(a slog.Attr) bool { return of.visit(a) })
	if id := of.trace(); id != "" {
		r = r.Clone()
		r.AddAttrs(slog.String(KeyTraceID, id))
	}
	return h.Handler.Handle(ctx, r)
}

func (h traceHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	if len(attrs) == 0 {
		return h
	}
	if !h.known && !h.grouped {
		var of traced
		for _, a := range attrs {
			of.visit(a)
		}
		if id := of.trace(); id != "" {
			attrs = append(slices.Clip(attrs), slog.String(KeyTraceID, id))
			h.known = true
		}
	}
	h.Handler = h.Handler.WithAttrs(attrs)
	return h
}

func (h traceHandler) WithGroup(name string) slog.Handler {
	if name == "" {
		return h
	}
	h.Handler, h.grouped = h.Handler.WithGroup(name), true
	return h
}

// traced collects the ids in a record's attributes.
type traced struct {
	run       protocol.RunID
	operation protocol.OperationID
	given     bool
}

// visit reads one attribute and reports whether to continue.
func (t *traced) visit(a slog.Attr) bool {
	switch a.Key {
	case KeyTraceID:
		t.given = true
		return false
	case KeyRunID:
		if run, ok := a.Value.Any().(protocol.RunID); ok {
			t.run = run
		} else if run, err := protocol.ParseRunID(a.Value.String()); err == nil {
			t.run = run
		}
	case KeyOperationID:
		t.operation = protocol.OperationID(a.Value.String())
	}
	return true
}

// trace returns the trace id to add, or "". run_id takes precedence over operation_id.
func (t *traced) trace() string {
	if t.given {
		return ""
	}
	if t.run.IsZero() && t.operation != "" {
		if parts, err := protocol.ParseOperationID(t.operation); err == nil {
			t.run = parts.RunID
		}
	}
	if t.run.IsZero() {
		return ""
	}
	return t.run.TraceID()
}
