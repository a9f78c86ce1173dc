package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/hosted/relay"
	"github.com/leasehold/leasehold/internal/tool/schemas"
	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// issuerField is the member of [Message.Extra] in which Complete returns [Reply.Issuer].
const issuerField = "leasehold_issuer"

// WithConfig returns a context in which [Complete] finds its models. Programs that use package runner
// need not call it. Others pass the context to their worker's Run method, or to workflowtest.
func WithConfig(ctx context.Context, cfg Config) context.Context {
	return context.WithValue(ctx, relay.AgentKey{}, relayAgent{cfg})
}

// Complete calls a configured model in the step named id, and journals the reply. A replay returns that reply. If the
// model is unavailable or its reply is lost, Complete retries after a durable backoff, until ctx ends or the run's
// deadline passes. The retries are the steps "id/2" and so on. Fallbacks and streaming work as in the agent. After a
// [SafetyStop], Complete asks an operator and waits for [RetryModel].
//
// Append the response's Message to the next request unchanged. Its tool calls have been checked against the schemas of
// req.Tools; see [ToolCall.Problem]. If a function has the name of a configured tool, with underscores for its dots,
// the arguments are encrypted by that tool's data policy.
//
// A [*ModelError] of the kind [Rejected] or [ContextFull] is a permanent failure of the step. An answer that is cut off
// at the output limit counts as [Rejected]. Returning the error starts undos only if the provider has refused the request.
func Complete(ctx context.Context, run *workflow.Run, id workflow.StepID, model string, req Request) (Response, error) {
	configured, _ := ctx.Value(relay.AgentKey{}).(relayAgent)
	a := newCompleter(configured.cfg, run, model, req)
	var tried retries
	for n, step := 2, id; ; n++ {
		reply, err := workflow.Do(stepctx.WithRole(ctx, stepctx.Reply), run, step, func(ctx context.Context) (adaptedReply, error) {
			return a.complete(ctx, step, tried)
		})
		if err != nil {
			return Response{}, err
		}
		if reply.Failure == "" {
			return reply.response(), nil
		}
		step = protocol.StepID(fmt.Sprintf("%s/%d", id, n))
		if err := a.prepareRetry(ctx, step+"/"+protocol.StepID(reply.waitName()), reply, &tried); err != nil {
			return Response{}, err
		}
	}
}

// newCompleter returns an agent whose history and functions are the caller's.
func newCompleter(cfg Config, run *workflow.Run, model string, req Request) *agent {
	// List every configured tool, so that all data policies apply. The workflow can pass the reply to any of them.
	a := &agent{cfg: cfg, run: run, in: Input{Model: model, Tools: slices.Sorted(maps.Keys(cfg.Tools))}, history: newHistory(Input{}, req.Tools)}
	for _, f := range req.Tools {
		if f.Parameters == nil {
			f.Parameters = json.RawMessage(anyObject)
		}
		o := &offer{Function: f.Name}
		if tool := a.toolOfFunction(f.Name); tool != "" {
			o.Kind, o.Target = CallTool, tool
		}
		o.schema, _ = schemas.Compile(f.Parameters)
		a.tools, a.functions = append(a.tools, o), append(a.functions, f)
	}
	for _, m := range req.Messages {
		var issuer string
		_ = json.Unmarshal(m.Extra[issuerField], &issuer) // the caller's own messages have none
		m.Extra, m.Calls = maps.Clone(m.Extra), slices.Clone(m.Calls)
		delete(m.Extra, issuerField)
		for i, c := range m.Calls {
			m.Calls[i].Arguments = "{}"
			if strings.HasPrefix(strings.TrimSpace(c.Arguments), "{") {
				m.Calls[i].Arguments = string(a.history.encrypted.hide(json.RawMessage(c.Arguments)))
			}
		}
		if m.Role == RoleTool {
			m.Content = string(a.history.encrypted.hide(json.RawMessage(m.Content)))
		}
		a.history.append(issuer, m)
	}
	return a
}

// complete is the function of a step of Complete.
func (a *agent) complete(ctx context.Context, step protocol.StepID, tried retries) (adaptedReply, error) {
	if err := a.checkRequest(); err != nil {
		return adaptedReply{}, stepctx.Limit("a model's request is invalid", fmt.Errorf("step %q: %w", step, err))
	}
	if a.cfg.Models[a.in.Model] == nil {
		return adaptedReply{}, fmt.Errorf("step %q: model %w", step, errNoModel(a.in.Model))
	}
	reply, err := a.callModel(ctx, step, len(a.history.exchanges), request{InputTokens: estimateTokens(a.history.size)}, tried)
	if reply.Problem == answerCutOff {
		reply.Failure, reply.Error, reply.OwnLimit = Rejected, "the answer was cut off at the output limit", true
	}
	if err == nil && (reply.isFinal() || reply.Failure == ContextFull) {
		err = reply.fail(&ModelError{Kind: reply.Failure, Message: fmt.Sprintf("model %q: %s", a.modelName(tried), reply.Error)})
	}
	reply.Problem = ""
	return reply, err
}

func (a *agent) checkRequest() error {
	var v validator
	v.require(len(a.history.exchanges) > 0, "Messages", "is empty")
	for i, e := range a.history.exchanges {
		field := fmt.Sprintf("Messages[%d]", i)
		v.require(slices.Contains([]Role{RoleSystem, RoleUser, RoleAssistant, RoleTool}, e.messages[0].Role), field+".Role", "must be system, user, assistant or tool")
		v.checkImages(field+".Images", e.messages[0].Images)
	}
	for i, f := range a.functions {
		v.require(functionName(f.Name) == f.Name, fmt.Sprintf("Tools[%d].Name", i), "must be 1 to 64 letters, digits, dashes and underscores")
	}
	return errors.Join(v.errs...)
}

func (r Reply) response() Response {
	resp := Response{Message: Message{Role: RoleAssistant, Content: r.Text, Extra: r.Extra}, FinishReason: "stop", Reasoning: r.Reasoning, Usage: r.Usage}
	if r.Issuer != "" {
		resp.Message.Extra = Fields{}
		maps.Copy(resp.Message.Extra, r.Extra)
		resp.Message.Extra[issuerField], _ = json.Marshal(r.Issuer) // a string
	}
	for _, c := range r.Calls {
		call := ToolCall{ID: c.ID, Name: c.Function, Extra: c.Extra, Problem: c.Problem}
		if c.Problem == "" {
			call.Arguments = compactJSON(c.Arguments)
		}
		resp.Message.Calls, resp.FinishReason = append(resp.Message.Calls, call), "tool_calls"
	}
	return resp
}
