// Package tracing is one trace for each run, across the processes that work on
// it.
//
// It promises: every process knows a run's trace without being told, since the
// trace id is the run's id and the id of the root span is a part of it, so the
// ledger stores nothing and no call grows; a span has identities, names, counts
// and outcomes, and never a request, an answer, a URL, a text of an error or
// anything else that may hold a secret; with a nil [Tracer] nothing is made,
// allocated or sent.
//
// It does not promise that a trace is complete: spans of a process that is killed
// die with it, and an exporter that cannot keep up drops some. The ledger is the
// record; a trace is a picture.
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

// The attributes of spans. What is called like a key of the log has the same
// value there.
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

// Tracer makes the spans of one process. A nil Tracer makes none.
type Tracer struct{ tracer trace.Tracer }

// New returns a tracer whose spans go to p. p must take the ids of root spans
// from [IDs].
func New(p trace.TracerProvider) *Tracer {
	return &Tracer{p.Tracer("github.com/leasehold/leasehold")}
}

// Span is one span under way. A nil Span takes everything and keeps nothing.
type Span struct {
	span trace.Span
	// tracer and run make the run's root span when it ends.
	tracer *Tracer
	run    protocol.RunID
	task   protocol.TaskID
	flow   string
	link   trace.SpanContext
}

// rootSpan is the id of the span that stands for the whole run: the part of the
// run's id that is random.
func rootSpan(run protocol.RunID) trace.SpanID { return trace.SpanID(run[8:]) }

// within returns ctx inside the trace of run: below the span that ctx has if it
// is of that trace, and else below the run's root.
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

// Execution begins the span of an execution. What the workflow does with the
// context is below it.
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

// Call is one approach of a tool about one operation.
type Call struct {
	RunID       protocol.RunID
	OperationID protocol.OperationID
	StepID      protocol.StepID
	Tool        string
	Attempt     int
	Waited      time.Duration // prepared, before it was claimed
}

func (c Call) attributes() trace.SpanStartEventOption {
	return trace.WithAttributes(
		keyRun.String(c.RunID.String()), keyOperation.String(string(c.OperationID)), keyStep.String(string(c.StepID)),
		keyTool.String(c.Tool), keyAttempt.Int(c.Attempt), keyWaited.Int64(c.Waited.Milliseconds()),
	)
}

// Call begins the span of a request to a tool; verb is call, resend, query or
// cancel. [TraceParent] of the context goes with the request.
func (t *Tracer) Call(ctx context.Context, verb string, c Call) (context.Context, *Span) {
	if t == nil {
		return ctx, nil
	}
	ctx, span := t.tracer.Start(within(ctx, c.RunID), verb+" "+c.Tool,
		c.attributes(), trace.WithSpanKind(trace.SpanKindClient))
	markToolCall(span, verb, c)
	return ctx, &Span{span: span}
}

// Doubt begins the span of one round about an operation in doubt.
func (t *Tracer) Doubt(ctx context.Context, c Call) (context.Context, *Span) {
	if t == nil {
		return ctx, nil
	}
	ctx, span := t.tracer.Start(within(ctx, c.RunID), "settle", c.attributes())
	return ctx, &Span{span: span}
}

// ClaimExpired notes that a claim ran out, which made its operation unknown.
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

// LeaseExpired notes that a lease ran out and its run is in the queue again.
func (t *Tracer) LeaseExpired(ctx context.Context, l protocol.Lease, since time.Duration) {
	if t == nil {
		return
	}
	_, span := t.tracer.Start(within(ctx, l.RunID), "requeue", trace.WithAttributes(keyRun.String(l.RunID.String())))
	span.AddEvent("lease_expired", trace.WithAttributes(
		keyOwner.String(l.Owner.String()), keyEpoch.Int64(int64(l.Epoch)), keyWaited.Int64(since.Milliseconds())))
	span.End()
}

// Sampled reports whether anything that the span is told is kept.
func (s *Span) Sampled() bool { return s != nil && s.span.IsRecording() }

// Link names the span, of somebody else's trace, in which the task was created.
// A text that is no W3C traceparent is passed over.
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

// TakenOver: the lease's last owner let it run out that long ago.
func (s *Span) TakenOver(since time.Duration) {
	if s.Sampled() {
		s.span.AddEvent("takeover", trace.WithAttributes(keyWaited.Int64(since.Milliseconds())))
	}
}

// Wrote: a protected write was accepted.
func (s *Span) Wrote(kind string, step protocol.StepID, revision protocol.Revision) {
	if s.Sampled() {
		s.span.AddEvent("write", trace.WithAttributes(
			keyKind.String(kind), keyStep.String(string(step)), keyRevision.Int64(int64(revision))))
	}
}

// Refused: a protected write or a renewal was refused.
func (s *Span) Refused(reason string) {
	if s.Sampled() {
		s.span.AddEvent("refused", trace.WithAttributes(keyReason.String(reason)))
		s.span.SetStatus(codes.Error, reason)
	}
}

// RunEnded makes the root span of the run, which began age ago and has just ended
// with that status.
func (s *Span) RunEnded(status protocol.RunStatus, age time.Duration) {
	if s.Sampled() {
		s.tracer.ended(Ended{s.run, s.task, s.flow, status, age}, s.link)
	}
}

// Ended is a run that has just ended, age after its creation.
type Ended struct {
	RunID    protocol.RunID
	TaskID   protocol.TaskID
	Workflow string
	Status   protocol.RunStatus
	Age      time.Duration
}

// RunEnded makes the root span of a run that nobody executed when it ended, such as
// one that was cancelled. Whoever ends a run makes it, and nobody else.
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

// Answered: the tool was called; kind is a tools.Kind. unknown says that it proves
// nothing about the effect.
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

// Settled: the ledger took the round's conclusion.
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

// Kept is the id of the trace that ctx is in, for an exemplar, or "" if that trace is
// not kept: nobody would find it.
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

// TraceParent is the W3C traceparent of ctx for a request that leaves, or "" if
// there is no trace.
func TraceParent(ctx context.Context) string {
	if !trace.SpanContextFromContext(ctx).IsValid() {
		return "" // and no map is made
	}
	carrier := propagation.MapCarrier{}
	propagation.TraceContext{}.Inject(ctx, carrier)
	return carrier.Get("traceparent")
}
