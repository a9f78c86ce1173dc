package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/leasehold/leasehold/internal/engine"
	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// maxConversationTokens bounds the history of a conversation, which must fit the input of a run.
const maxConversationTokens = 1_000_000

// rejectedError ends a run whose model has refused a request.
type rejectedError string

func (e rejectedError) Error() string { return string(e) }

var _ engine.OwnCause = rejectedError("")

// IsOwnCause marks this error as the run's only cause of failure. A task retry then does not ask an operator about
// earlier failed tool calls, which the model has already been told of.
func (rejectedError) IsOwnCause() {}

// nextReply calls the model until the turn has a reply. It waits at a limit, retries, and compacts the history.
func (a *agent) nextReply(ctx context.Context, turn int) (adaptedReply, error) {
	// A task retry treats a sub-agent's failure as unclear if a later step may have reacted to it. Mark the steps here
	// as no reaction: if the model call fails, the model has decided nothing based on the sub-agent's failure.
	ctx = stepctx.WithoutReaction(ctx)
	var tried retries
	// overflows counts ContextFull errors since the last compaction.
	overflows := 0
	// interrupted is set if the previous model call was lost because its worker stopped. The steps for that lost reply and for
	// the next request must not reset the run's count of attempts, or a run that kills its worker would be retried forever.
	interrupted := false
	for at := (attempt{turn, 1}); ; at.number++ {
		if read, err := a.readInterrupts(ctx, at); err != nil {
			return adaptedReply{}, err
		} else if read {
			clear(tried.searches)
		}
		// mine is set if this execution has journaled the request. Only then may it call the model. If the request comes from
		// the journal and has no reply, an earlier execution may have sent it, so the reply counts as lost.
		mine := false
		requesting := stepctx.WithRole(stepctx.WithProgress(ctx, !interrupted), stepctx.Request)
		req, err := workflow.Do(requesting, a.run, at.step("request"), func(context.Context) (request, error) {
			mine = true
			return a.newRequest(tried, overflows)
		})
		if err != nil {
			return adaptedReply{}, err
		}
		if req.Limit != "" {
			if err := a.awaitLimits(ctx, at.step("limit"), req.Limit); err != nil {
				return adaptedReply{}, err
			}
			continue
		}
		replying := stepctx.WithRole(stepctx.WithProgress(ctx, mine), stepctx.Reply)
		stored, err := workflow.Do(replying, a.run, at.step("reply"), func(ctx context.Context) (adaptedReply, error) {
			if !mine {
				return adaptedReply{Reply: a.lostReply(req, "the worker stopped before the reply was stored")}, nil
			}
			return a.takeTurn(ctx, at, req, tried)
		})
		if err != nil {
			return adaptedReply{}, err
		}
		reply := stored.Reply
		a.history.adaptations = append(a.history.adaptations, stored.Adaptations...)
		a.charge(reply)
		interrupted = reply.Failure == Lost && reply.NextModel == "" && reply.RetryMS == 0

		switch {
		case reply.Failure == "" && reply.Compacts == 0:
			a.unanswered = nil
			if reply.Fallback == "" && reply.Adapted == "" {
				a.history.calibrate(reply.Usage.InputTokens - stored.DiscardedTokens)
			}
			return stored, nil
		case reply.Failure == "":
			a.unanswered = nil
			a.history.compact(reply.Compacts, reply.Text)
			if stored.Writes.Calls != nil { // an older summary has no list of writes
				a.history.setWrites(stored.Writes)
			}
			tried, overflows = retries{fallback: tried.fallback}, 0
		case reply.Failure == ContextFull:
			overflows++
			clear(tried.searches)
		case reply.isFinal() && mine:
			// Returning the errors of sub-agents makes a task retry resume them.
			failure := rejectedError(fmt.Sprintf("model %q: %s", a.orOwn(reply.Fallback), reply.Error))
			return adaptedReply{}, reply.fail(errors.Join(append([]error{failure}, a.unanswered...)...))
		case reply.isFinal():
			// This failure comes from the journal, so it has already failed a run and an operator has retried the task.
			// Call the model again, from a clean state.
			tried, overflows = retries{}, 0
		default:
			if err := a.prepareRetry(ctx, at.step(stored.waitName()), stored, &tried); err != nil {
				return adaptedReply{}, err
			}
		}
	}
}

// newRequest decides what the next model call is, and whether the limits allow it.
func (a *agent) newRequest(tried retries, overflows int) (request, error) {
	name := a.modelName(tried)
	model, ok := a.cfg.Models[name]
	if !ok {
		return request{}, fmt.Errorf("input.model: %w", errNoModel(a.in.Model))
	}
	if err := a.awaitEncryption(); err != nil {
		return request{}, err
	}
	window := infoOf(model).ContextTokens
	if a.in.Conversation {
		window = min(cmp.Or(window, maxConversationTokens), maxConversationTokens)
	}
	if name != a.in.Model {
		window, overflows = 0, 0 // a fallback never compacts
	}
	v := a.viewFor(name)
	req := v.plan(window, overflows, a.in.Conversation)
	req.Limit = a.reachedLimit(req.InputTokens)
	return req, nil
}

// awaitEncryption parks the run if this worker lacks the encrypt rules of one of the run's tools, and another worker has them.
// If it kept the run, this worker would have to refuse the model's calls of that tool. Run.Encrypt makes the check and parks the run.
func (a *agent) awaitEncryption() error {
	for _, o := range a.tools {
		if !o.Encrypts || a.tool(o.Target).Encrypts {
			continue
		}
		_, err := a.run.Encrypt(CallStep(a.turn, 0), o.Target, nil)
		if _, parked := errors.AsType[*workflow.Stopped](err); parked {
			return err
		}
	}
	return nil
}

// takeTurn calls the model, and returns the reply to journal. It adds the decisions that a replay must repeat, such as the
// order of calls.
func (a *agent) takeTurn(ctx context.Context, at attempt, req request, tried retries) (adaptedReply, error) {
	reply, err := a.callModel(ctx, at.step("reply"), at.turn, req, tried)
	if reply.Failure == ContextFull && !a.history.canShrink(req) {
		reply.OwnLimit = true
		reply.Failure, reply.Error = Rejected, "the prompt and the tools do not fit the context window: "+reply.Error
	}
	if isAnswer := reply.Failure == "" && reply.Compacts == 0 && reply.Calls == nil && reply.Problem == ""; isAnswer && a.in.Conversation {
		reply.Continues = a.isDueToContinue()
	}
	if reply.Compacts > 0 {
		reply.Writes = a.listWrites(ctx, reply)
	}
	reply.Stages = a.planStages(ctx, reply.Calls)
	return reply, err
}
