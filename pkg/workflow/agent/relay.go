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
	return &relayer{agent: a, name: options.Name, configured: r.cfg, refuse: refuse}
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

// relayer passes the model calls of an agent framework in a Python app on to a configured model. The framework keeps
// the history, so the embedded agent has none and never changes a rejected request.
type relayer struct {
	*agent

	name       string
	configured Config
	refuse     func(reason string)
	// exchange has the raw request and reply of the current model call. prefetched is set if Prefetch has already made that
	// call.
	exchange   *relay.Exchange
	prefetched *modelCall
	// lastCalls is the number of calls in the latest reply.
	lastCalls int
}

func (r *relayer) Calls() int { return r.lastCalls }

// relayedReply is the result of a step of a relayer. The Reply is for the transcript and the limits.
type relayedReply struct {
	adaptedReply

	// Conversation is set with Raw. It tells the transcript which earlier calls the framework has finished.
	Conversation string `json:"conversation,omitempty"`
	// Limit says which limit has prevented the request.
	Limit string `json:"limit,omitempty"`
	// Raw is set unless the call has failed.
	Raw *rawReply `json:"raw,omitempty"`
}

func (r *relayer) Prefetch(ctx context.Context, id workflow.StepID, req relay.Request) func() (final, callsTool bool) {
	planned, limit, err := r.plan(req, retries{})
	if err != nil || limit != "" {
		return nil
	}
	return func() (bool, bool) {
		r.prefetched = new(r.makeCall(ctx, id, planned, retries{}))
		end := endingOf(r.prefetched.resp)
		callsTool := slices.ContainsFunc(r.prefetched.resp.Message.Calls, func(c ToolCall) bool { return req.Functions[c.Name] != "" })
		return r.prefetched.failure == nil && end != broken && end != filtered, callsTool
	}
}

func (r *relayer) Send(ctx context.Context, id workflow.StepID, req relay.Request) ([]byte, error) {
	var tried retries
	for n, step := 2, id; ; n++ {
		reply, err := workflow.Do(stepctx.WithRole(ctx, stepctx.Reply), r.run, step, func(ctx context.Context) (relayedReply, error) {
			return r.fetch(ctx, step, req, tried)
		})
		if err != nil {
			return nil, err
		}
		r.charge(reply.Reply)
		step = protocol.StepID(fmt.Sprintf("%s/%d", id, n))
		switch raw := reply.Raw; {
		case reply.Limit != "":
			err = r.awaitLimits(ctx, step+"/limit", reply.Limit)
		case reply.Failure != "":
			err = r.prepareRetry(ctx, step+"/backoff", reply.adaptedReply, &tried)
		case raw == nil || raw.API != req.API || raw.Stream != req.Stream:
			err = r.refused("its recorded reply is for another API, or differs in streaming. Put the change under `if await run.patched(...)`")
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

// fetch makes one model call, or takes the prefetched one, and returns the result that Send journals.
func (r *relayer) fetch(ctx context.Context, step protocol.StepID, req relay.Request, tried retries) (out relayedReply, err error) {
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
	switch {
	case out.isFinal() || out.Failure == ContextFull:
		return out, workflow.Fail(&relay.RejectionError{Message: fmt.Sprintf("model %q: %s", r.modelName(tried), out.Error), Code: r.exchange.ErrorCode})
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
	out.Raw, err = newRawReply(r.exchange)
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
	r.exchange = &relay.Exchange{Request: req}
	planned.InputTokens = estimateRequest(req.Body)
	return planned, r.reachedLimit(planned.InputTokens), r.prepare(r.exchange, tried)
}

// prepare gives the agent the request's functions, and the models that speak its API.
func (r *relayer) prepare(x *relay.Exchange, tried retries) error {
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
			r.cfg.Models[name] = relayedModel{model, r.agent, x, tried.lost < maxMalformed}
		}
	}
	return nil
}

func (r *relayer) refuseEncrypting(tool string) error {
	return r.refused(fmt.Sprintf("tool %s has an `encrypt` rule for its request, and the stored reply would expose that field. "+
		"Have the workflow supply it, with `for_model_with`", tool))
}
