package tracing

import (
	"context"
	"regexp"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Attributes of the OpenTelemetry GenAI conventions, version 1.41. Message content is never recorded.
const (
	keyGenAIOperation     = attribute.Key("gen_ai.operation.name")
	keyGenAIProvider      = attribute.Key("gen_ai.provider.name")
	keyGenAIAgent         = attribute.Key("gen_ai.agent.name")
	keyGenAIConversation  = attribute.Key("gen_ai.conversation.id")
	keyGenAIRequestModel  = attribute.Key("gen_ai.request.model")
	keyGenAIResponseModel = attribute.Key("gen_ai.response.model")
	keyGenAIResponseID    = attribute.Key("gen_ai.response.id")
	keyGenAIFinishReasons = attribute.Key("gen_ai.response.finish_reasons")
	keyGenAIInputTokens   = attribute.Key("gen_ai.usage.input_tokens")
	keyGenAIOutputTokens  = attribute.Key("gen_ai.usage.output_tokens")
	keyGenAITool          = attribute.Key("gen_ai.tool.name")
	keyGenAIToolCall      = attribute.Key("gen_ai.tool.call.id")
	keyErrorType          = attribute.Key("error.type")
)

// ChatRequest identifies a model call of an agent.
type ChatRequest struct {
	Agent           string
	TaskID          protocol.TaskID
	Provider, Model string
}

// Chat begins the span of a model call. It also renames the execution's span in ctx to "invoke_agent" and the agent's
// name. It returns a nil span if the execution is not traced.
func Chat(ctx context.Context, r ChatRequest) (context.Context, *Span) {
	execution := trace.SpanFromContext(ctx)
	if !execution.IsRecording() {
		return ctx, nil
	}
	common := []attribute.KeyValue{
		keyGenAIProvider.String(r.Provider), keyGenAIRequestModel.String(r.Model), keyGenAIConversation.String(string(r.TaskID)),
	}
	execution.SetName("invoke_agent " + r.Agent)
	execution.SetAttributes(append(common, keyGenAIOperation.String("invoke_agent"), keyGenAIAgent.String(r.Agent))...)
	ctx, span := New(execution.TracerProvider()).tracer.Start(ctx, "chat "+r.Model,
		trace.WithSpanKind(trace.SpanKindClient), trace.WithAttributes(common...), trace.WithAttributes(keyGenAIOperation.String("chat")))
	return ctx, &Span{span: span}
}

// ChatResponse describes a model's reply.
type ChatResponse struct {
	ID, Model, FinishReason   string
	InputTokens, OutputTokens int
}

// ChatReplied records the reply on a span of [Chat].
func (s *Span) ChatReplied(r ChatResponse) {
	if s.Sampled() {
		s.span.SetAttributes(
			keyGenAIResponseID.String(r.ID), keyGenAIResponseModel.String(r.Model), keyGenAIFinishReasons.StringSlice([]string{r.FinishReason}),
			keyGenAIInputTokens.Int(r.InputTokens), keyGenAIOutputTokens.Int(r.OutputTokens))
	}
}

// ChatFailed records the kind of error on a span of [Chat].
func (s *Span) ChatFailed(kind string) {
	if s.Sampled() {
		s.span.SetAttributes(keyErrorType.String(kind))
		s.span.SetStatus(codes.Error, kind)
	}
}

// agentCall matches the step IDs of an agent's tool calls. Dispatchers have no other way to
// recognise them.
var agentCall = regexp.MustCompile(`^turn-\d+\.call-\d+$`)

// markToolCall turns the span of a send into an execute_tool span if an agent requested the call.
func markToolCall(span trace.Span, verb string, c Call) {
	if span.IsRecording() && (verb == "call" || verb == "resend") && agentCall.MatchString(string(c.StepID)) {
		span.SetName("execute_tool " + c.Tool)
		span.SetAttributes(keyGenAIOperation.String("execute_tool"), keyGenAITool.String(c.Tool), keyGenAIToolCall.String(string(c.StepID)))
	}
}
