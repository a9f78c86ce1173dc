// Package tracing records one trace for each run, across all processes that work on it.
//
// The trace ID is the run ID, and the root span's ID is a part of it. Every process can derive
// both, so they are neither stored nor passed to the database. Spans hold IDs, names, counts and
// outcomes. They never hold requests, responses, URLs, error texts or anything else that may
// contain a secret. A nil [Tracer] allocates and exports nothing.
//
// Traces can be incomplete. A killed process loses its spans, and an overloaded exporter drops
// some. The ledger is the authoritative record.
package tracing

import (
	"context"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// The span attributes. One that is named like a log key has the same value.
const (
	keyRun       = attribute.Key("leasehold.run_id")
	keyTask      = attribute.Key("leasehold.task_id")
	keyWorkflow  = attribute.Key("leasehold.workflow")
	keyOwner     = attribute.Key("leasehold.owner")
	keyEpoch     = attribute.Key("leasehold.epoch")
	keyRevision  = attribute.Key("leasehold.revision")
	keyAttempt   = attribute.Key("leasehold.attempt")
	keyOperation = attribute.Key("leasehold.operation_id")
	keyStep      = attribute.Key("leasehold.step_id")
	keyTool      = attribute.Key("leasehold.tool")
	keyKind      = attribute.Key("leasehold.kind")
	keyStatus    = attribute.Key("leasehold.status")
	keyReason    = attribute.Key("leasehold.reason")
	keyWaited    = attribute.Key("leasehold.waited_ms")
)

// Tracer creates the spans of one process. A nil Tracer creates none.
type Tracer struct{ tracer trace.Tracer }

// New returns a tracer that uses p, whose ID generator must be [IDs].
func New(p trace.TracerProvider) *Tracer {
	return &Tracer{p.Tracer("github.com/leasehold/leasehold")}
}

// Span is an open span. The methods of a nil Span do nothing.
type Span struct {
	span trace.Span
	// The remaining fields are used to create the root span when the run ends.
	tracer *Tracer
	run    protocol.RunID
	task   protocol.TaskID
	flow   string
	link   trace.SpanContext
}

// rootSpan returns the ID of a run's root span: the random part of the run ID.
func rootSpan(run protocol.RunID) trace.SpanID { return trace.SpanID(run[8:]) }

// within returns a context in the run's trace. The parent is ctx's span if that belongs to the
// trace, and otherwise the run's root.
func within(ctx context.Context, run protocol.RunID) context.Context {
	if trace.SpanContextFromContext(ctx).TraceID() == trace.TraceID(run) {
		return ctx
	}
	return trace.ContextWithRemoteSpanContext(ctx, trace.NewSpanContext(trace.SpanContextConfig{
		TraceID: trace.TraceID(run), SpanID: rootSpan(run), Remote: true,
	}))
}

// Execution is one execution of a run by a worker, under one lease.
type Execution struct {
	Lease    protocol.Lease
	TaskID   protocol.TaskID
	Workflow string
	Attempt  int
}

// Execution begins the span of an execution. Spans started from the returned context are its
// children.
func (t *Tracer) Execution(ctx context.Context, e Execution) (context.Context, *Span) {
	if t == nil {
		return ctx, nil
	}
	ctx, span := t.tracer.Start(within(ctx, e.Lease.RunID), "execute", trace.WithAttributes(
		keyRun.String(e.Lease.RunID.String()), keyTask.String(string(e.TaskID)), keyWorkflow.String(e.Workflow),
		keyOwner.String(e.Lease.Owner.String()), keyEpoch.Int64(int64(e.Lease.Epoch)), keyAttempt.Int(e.Attempt),
	))
	return ctx, &Span{span: span, tracer: t, run: e.Lease.RunID, task: e.TaskID, flow: e.Workflow}
}

// Call identifies one request to a tool about an operation.
type Call struct {
	RunID       protocol.RunID
	OperationID protocol.OperationID
	StepID      protocol.StepID
	Tool        string
	Attempt     int
	Waited      time.Duration // the time between preparation and claim
}

func (c Call) attributes() trace.SpanStartEventOption {
	return trace.WithAttributes(
		keyRun.String(c.RunID.String()), keyOperation.String(string(c.OperationID)), keyStep.String(string(c.StepID)),
		keyTool.String(c.Tool), keyAttempt.Int(c.Attempt), keyWaited.Int64(c.Waited.Milliseconds()),
	)
}

// Call begins the span of a request to a tool. verb is call, resend, query or cancel. Send the
// context's [TraceParent] with the request.
func (t *Tracer) Call(ctx context.Context, verb string, c Call) (context.Context, *Span) {
	if t == nil {
		return ctx, nil
	}
	ctx, span := t.tracer.Start(within(ctx, c.RunID), verb+" "+c.Tool,
		c.attributes(), trace.WithSpanKind(trace.SpanKindClient))
	markToolCall(span, verb, c)
	return ctx, &Span{span: span}
}

// Doubt begins the span of one reconciliation round for an unknown operation.
func (t *Tracer) Doubt(ctx context.Context, c Call) (context.Context, *Span) {
	if t == nil {
		return ctx, nil
	}
	ctx, span := t.tracer.Start(within(ctx, c.RunID), "settle", c.attributes())
	return ctx, &Span{span: span}
}

// ClaimExpired records that a claim expired and its operation became unknown.
func (t *Tracer) ClaimExpired(ctx context.Context, c Call, revision protocol.Revision) {
	if t == nil {
		return
	}
	_, span := t.tracer.Start(within(ctx, c.RunID), "expire claim", trace.WithAttributes(
		keyRun.String(c.RunID.String()), keyOperation.String(string(c.OperationID)), keyTool.String(c.Tool),
		keyRevision.Int64(int64(revision))))
	span.AddEvent("unknown", trace.WithAttributes(keyReason.String("claim_expired")))
	span.End()
}

// LeaseExpired records that a lease expired and its run was requeued.
func (t *Tracer) LeaseExpired(ctx context.Context, l protocol.Lease, since time.Duration) {
	if t == nil {
		return
	}
	_, span := t.tracer.Start(within(ctx, l.RunID), "requeue", trace.WithAttributes(keyRun.String(l.RunID.String())))
	span.AddEvent("lease_expired", trace.WithAttributes(
		keyOwner.String(l.Owner.String()), keyEpoch.Int64(int64(l.Epoch)), keyWaited.Int64(since.Milliseconds())))
	span.End()
}

// Sampled reports whether the span is recording.
func (s *Span) Sampled() bool { return s != nil && s.span.IsRecording() }

// Link links the span to the external span in which the task was created. It ignores an invalid
// traceparent.
func (s *Span) Link(traceparent string) {
	if !s.Sampled() || traceparent == "" {
		return
	}
	carrier := propagation.MapCarrier{"traceparent": traceparent}
	s.link = trace.SpanContextFromContext(propagation.TraceContext{}.Extract(context.Background(), carrier))
	if s.link.IsValid() {
		s.span.AddLink(trace.Link{SpanContext: s.link})
	}
}

// TakenOver records a takeover of a lease that expired the given time ago.
func (s *Span) TakenOver(since time.Duration) {
	if s.Sampled() {
		s.span.AddEvent("takeover", trace.WithAttributes(keyWaited.Int64(since.Milliseconds())))
	}
}

// Wrote records an accepted protected write.
func (s *Span) Wrote(kind string, step protocol.StepID, revision protocol.Revision) {
	if s.Sampled() {
		s.span.AddEvent("write", trace.WithAttributes(
			keyKind.String(kind), keyStep.String(string(step)), keyRevision.Int64(int64(revision))))
	}
}

// Refused records a refused protected write or renewal.
func (s *Span) Refused(reason string) {
	if s.Sampled() {
		s.span.AddEvent("refused", trace.WithAttributes(keyReason.String(reason)))
		s.span.SetStatus(codes.Error, reason)
	}
}

// RunEnded creates the root span of the run, which has just ended with status and was created age
// ago.
func (s *Span) RunEnded(status protocol.RunStatus, age time.Duration) {
	if s.Sampled() {
		s.tracer.ended(Ended{s.run, s.task, s.flow, status, age}, s.link)
	}
}

// Ended describes a run that has just ended. Age is the time since its creation.
type Ended struct {
	RunID    protocol.RunID
	TaskID   protocol.TaskID
	Workflow string
	Status   protocol.RunStatus
	Age      time.Duration
}

// RunEnded creates the root span of a run that ended outside an execution, such as a cancelled run.
// Only the process that ended the run calls it.
func (t *Tracer) RunEnded(e Ended) {
	if t != nil {
		t.ended(e, trace.SpanContext{})
	}
}

func (t *Tracer) ended(e Ended, link trace.SpanContext) {
	options := []trace.SpanStartOption{
		trace.WithNewRoot(), trace.WithTimestamp(time.Now().Add(-max(e.Age, 0))), trace.WithAttributes(
			keyRun.String(e.RunID.String()), keyTask.String(string(e.TaskID)), keyWorkflow.String(e.Workflow),
			keyStatus.String(string(e.Status))),
	}
	if link.IsValid() {
		options = append(options, trace.WithLinks(trace.Link{SpanContext: link}))
	}
	_, root := t.tracer.Start(context.WithValue(context.Background(), rootKey{}, e.RunID), "run", options...)
	if e.Status == protocol.RunFailed {
		root.SetStatus(codes.Error, string(e.Status))
	}
	root.End()
}

// Answered records the outcome of a call. kind is a tools.Kind. unknown reports that the outcome
// proves nothing about the effect.
func (s *Span) Answered(kind string, unknown bool) {
	if !s.Sampled() {
		return
	}
	s.span.SetAttributes(keyKind.String(kind))
	if unknown {
		s.span.AddEvent("unknown", trace.WithAttributes(keyReason.String(kind)))
		s.span.SetStatus(codes.Error, "unknown")
	}
}

// Settled records that the ledger accepted the result of a reconciliation round.
func (s *Span) Settled(status protocol.OperationStatus, by string) {
	if !s.Sampled() {
		return
	}
	name := "put_back"
	if status.Final() {
		name = "resolved"
	}
	s.span.AddEvent(name, trace.WithAttributes(keyStatus.String(string(status)), keyReason.String(by)))
}

// Kept returns the trace ID of ctx for an exemplar, or "" if the trace is not sampled.
func Kept(ctx context.Context) string {
	if c := trace.SpanContextFromContext(ctx); c.IsSampled() && c.HasTraceID() {
		return c.TraceID().String()
	}
	return ""
}

// End ends the span.
func (s *Span) End() {
	if s != nil {
		s.span.End()
	}
}

// TraceParent returns the W3C traceparent of ctx for an outgoing request, or "" without a trace.
func TraceParent(ctx context.Context) string {
	if !trace.SpanContextFromContext(ctx).IsValid() {
		return "" // avoids allocating the map
	}
	carrier := propagation.MapCarrier{}
	propagation.TraceContext{}.Inject(ctx, carrier)
	return carrier.Get("traceparent")
}
