package agent

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/leasehold/leasehold/internal/hosted/relay"
	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// relayAgent implements relay.Agent.
type relayAgent struct{ cfg Config }

func (r relayAgent) Open(run *workflow.Run, options relay.Options, refuse func(string)) relay.Conversation {
	a := newCompleter(r.cfg, run, options.Model, Request{})
	a.limits = Limits{cmp.Or(options.MaxTurns, DefaultMaxTurns), options.MaxTokens}
	return &relayer{agent: a, name: options.Name, inGo: options.Go, configured: r.cfg, refuse: refuse, schemas: schemaCache{}}
}

func (r relayAgent) Describe(run *workflow.Run, id workflow.StepID, fixed []string, result json.RawMessage, outcome error) string {
	a := &agent{run: run, history: newHistory(Input{}, nil)}
	text, _, err := a.callResult(&runningCall{step: id, fixed: fixed}, result, outcome)
	switch {
	case errors.Is(err, workflow.ErrMayTakeEffect):
		return "Error: the call was sent, and may still take effect. Do not repeat it: " + plainError(err)
	case err != nil:
		return notExecuted + plainError(err)
	}
	return cmp.Or(text, "(empty)")
}

// relayer passes the model calls of an agent framework on to a configured model. The framework keeps the history, so
// the embedded agent has none. Its only change to a rejected request is to leave out earlier reasoning.
type relayer struct {
	*agent

	name       string
	inGo       bool
	configured Config
	refuse     func(reason string)
	schemas    schemaCache
	// prefetched is set if Prefetch has already made the current model call.
	prefetched *modelCall
	// lastCalls is the number of calls in the latest reply.
	lastCalls int
	// stopped is a safety stop that no operator has answered. It outlasts a Send whose wait ends at a deadline.
	stopped *adaptedReply
}

func (r *relayer) Calls() int { return r.lastCalls }

// relayedReply is the result of a step of a relayer. The Reply is for the transcript and the limits.
type relayedReply struct {
	adaptedReply

	// Conversation is set with Raw. It tells the transcript which earlier calls the framework has finished.
	Conversation string `json:"conversation,omitempty"`
	// Limit says which limit has prevented the request.
	Limit string `json:"limit,omitempty"`
	// Malformed says that the reply was discarded because of one of its calls. It is set only if the request has Schemas.
	Malformed bool `json:"malformed,omitempty"`
	// Raw is set unless the call has failed.
	Raw *rawReply `json:"raw,omitempty"`
}

func (r *relayer) Prefetch(ctx context.Context, id workflow.StepID, req relay.Request) func() (final, callsTool bool) {
	planned, limit, err := r.plan(req, retries{})
	if err != nil || limit != "" || r.stopped != nil {
		return nil
	}
	return func() (bool, bool) {
		r.prefetched = new(r.makeCall(ctx, id, planned, retries{}))
		if failure := r.prefetched.failure; failure != nil {
			// A safety stop must be journaled at once. If the execution ended first, the next one would repeat the request.
			return failure.Kind == SafetyStop, false
		}
		end := endingOf(r.prefetched.resp)
		callsTool := slices.ContainsFunc(r.prefetched.resp.Message.Calls, func(c ToolCall) bool { return req.Functions[c.Name] != "" })
		return end != broken && end != filtered, callsTool
	}
}

func (r *relayer) Send(ctx context.Context, id workflow.StepID, req relay.Request) ([]byte, error) {
	var tried retries
	malformed := 0
	for n, step := 2, id; ; n++ {
		reply, err := workflow.Do(stepctx.WithRole(ctx, stepctx.Reply), r.run, step, func(ctx context.Context) (relayedReply, error) {
			return r.fetch(ctx, step, req, tried, malformed)
		})
		if err != nil {
			return nil, err
		}
		r.charge(reply.Reply)
		r.history.adaptations = append(r.history.adaptations, reply.Adaptations...)
		if reply.Malformed {
			malformed++
		}
		step = protocol.StepID(fmt.Sprintf("%s/%d", id, n))
		switch raw := reply.Raw; {
		case reply.Limit != "":
			err = r.awaitLimits(ctx, step+"/limit", reply.Limit)
		case reply.Failure != "":
			err = r.prepareRetry(ctx, step+"/"+protocol.StepID(reply.waitName()), reply.adaptedReply, &tried)
			r.stopped = nil
			if err != nil && reply.Failure == SafetyStop {
				r.stopped = &adaptedReply{Reply: Reply{Failure: SafetyStop, Error: reply.Error}, halt: reply.halt}
			}
			if reply.Question != "" {
				malformed = 0
			}
		case raw == nil || raw.API != req.API || raw.Stream != req.Stream:
			err = r.refused("its recorded reply is for another API, or differs in streaming. " +
				r.cure("Put the change under `if await run.patched(...)`", "Call run.Patched before framework.Run, and make the change only if it returns true"))
		default:
			r.lastCalls = len(reply.Calls)
			return raw.body()
		}
		if err != nil {
			return nil, err
		}
	}
}

func (r *relayer) refused(reason string) error {
	r.refuse(reason)
	return errors.New(reason)
}

// cure returns the advice for the framework's language. Refusals are stored and compared, so their texts must not change.
func (r *relayer) cure(python, golang string) string {
	if r.inGo {
		return golang
	}
	return python
}

// fetch makes one model call, or takes the prefetched one, and returns the result that Send journals. malformed counts the
// request's Malformed replies since an operator's last answer.
func (r *relayer) fetch(ctx context.Context, step protocol.StepID, req relay.Request, tried retries, malformed int) (out relayedReply, err error) {
	if r.stopped != nil {
		return relayedReply{adaptedReply: *r.stopped}, nil
	}
	call := r.prefetched
	r.prefetched = nil
	if call == nil {
		planned, limit, err := r.plan(req, tried)
		if err != nil {
			return out, err
		}
		if limit != "" {
			out.Limit = limit
			out.Reply = Reply{Failure: Unavailable, Error: limit}
			return out, nil
		}
		call = new(r.makeCall(ctx, step, planned, tried))
	}
	if out.adaptedReply, err = r.checkCall(ctx, r.calls, *call, tried); err != nil {
		return out, err
	}
	out.Malformed = req.Schemas != nil && r.relayed.discarded != nil
	switch {
	case out.Malformed && out.Question == "" && (malformed >= maxMalformed || out.isFinal()):
		out.Failure = Lost
		out.haltWith(fmt.Sprintf("The tool calls of model %q keep being unusable, and none of them was executed. The last time, %s.",
			r.modelName(tried), r.relayed.discarded))
		return out, nil
	case out.isFinal() || out.Failure == ContextFull:
		return out, workflow.Fail(&relay.RejectionError{Message: fmt.Sprintf("model %q: %s", r.modelName(tried), out.Error), Code: r.relayed.ErrorCode})
	case out.Failure != "":
		return out, nil
	}
	// The framework reads the raw reply, and judges its answer and arguments itself.
	out.Extra = nil
	out.Problem = ""
	for i, c := range out.Calls {
		// The call's arguments were encrypted, by a data rule that another process has reported and this worker's configuration
		// lacks. The raw reply has them in plain text, so it must not be journaled.
		if protocol.HoldsSealed(c.Arguments) {
			return out, r.refuseEncrypting(c.Target)
		}
		out.Calls[i].Extra = nil
		out.Calls[i].Problem = ""
	}
	if (relayAgent{r.configured}).Encrypts() {
		hideLocalArguments(&out.Reply)
	}
	out.Conversation = r.name
	out.Raw, err = newRawReply(&r.relayed.Exchange)
	return out, err
}

// hideLocalArguments removes from the displayed reply what a local function may pass to an encrypted field.
func hideLocalArguments(reply *Reply) {
	var values []string
	for i, c := range reply.Calls {
		if c.Kind == "" {
			values = append(values, looseValues(string(c.Arguments))...)
			reply.Calls[i].Arguments = nil
		}
	}
	redact(reply, nil, values)
}

// plan sets up r for a model call, and estimates its input tokens. If max_turns or max_tokens prevents the call, limit says so.
func (r *relayer) plan(req relay.Request, tried retries) (planned request, limit string, err error) {
	r.relayed = &relayedRequest{Exchange: relay.Exchange{Request: req}, original: req.Body, schemas: r.schemas}
	planned.InputTokens = estimateRequest(req.Body)
	return planned, r.reachedLimit(planned.InputTokens), r.prepare(r.relayed, tried)
}

// prepare gives the agent the request's functions, and the models that speak its API.
func (r *relayer) prepare(x *relayedRequest, tried retries) error {
	own := r.configured.Models[r.in.Model]
	if own == nil {
		return fmt.Errorf("model %w", errNoModel(r.in.Model))
	}
	if api := infoOf(own).API; api != x.API {
		return r.refused(fmt.Sprintf("the client speaks the API %s, but model %q has `api: %s`, and nothing is translated. "+
			"Use that API's client, or a model with `api: %[1]s`", x.API, r.in.Model, cmp.Or(api, "none")))
	}
	r.tools = nil
	for _, name := range slices.Sorted(maps.Keys(x.Functions)) {
		o := &offer{Function: name, Target: x.Functions[name]}
		if o.Target != "" {
			o.Kind = CallTool
		}
		if r.tool(o.Target).Encrypts && len(x.Withheld[name]) == 0 {
			return r.refuseEncrypting(o.Target)
		}
		r.tools = append(r.tools, o)
	}
	r.cfg.Models = map[string]Model{}
	for name, model := range r.configured.Models {
		if infoOf(model).API == x.API {
			r.cfg.Models[name] = relayedModel{model, r.agent, x, x.Schemas != nil || tried.lost < maxMalformed}
		}
	}
	return nil
}

func (r *relayer) refuseEncrypting(tool string) error {
	return r.refused(fmt.Sprintf("tool %s has an `encrypt` rule for its request, and the stored reply would expose that field. ", tool) +
		r.cure("Have the workflow supply it, with `for_model_with`", "Do not offer it with framework.Func. Call it from the workflow, outside framework.Run"))
}
