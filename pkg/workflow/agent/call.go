package agent

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/leasehold/leasehold/pkg/backoff"
	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

const (
	// maxLost is the number of lost replies in one turn that fails the run. The provider may have billed each of them.
	maxLost = 25

	retryBase     = time.Second
	retryCap      = time.Minute
	maxRetryAfter = time.Hour
	// After longOutage backoffs, about a quarter of an hour, the cap rises to slow the journal's growth.
	longOutage   = 25
	longRetryCap = 5 * time.Minute

	// lostOutputTokens is the least output that a lost reply is assumed to have had.
	lostOutputTokens = 1000
)

// retries is the retry state of one turn. Here, a round is one call to the task's model and then one to each fallback model. A
// backoff separates rounds.
type retries struct {
	// fallback is the fallback model to call next, or "" at the start of a round. In a conversation, if the task's own model
	// rejected the request, fallback names that model again after all others have failed. That last call may leave out the
	// rejected content.
	fallback string
	// transient reports that a model of this round may recover.
	transient bool
	// ownRejected reports that the task's own model has rejected the request in this round.
	ownRejected  bool
	rounds, lost int
	// searches records, for each model, which changes to a rejected request have been tried.
	searches map[string]searchState
	// summaryWords is the latest adaptedReply.SummaryWords.
	summaryWords int
}

// prepareRetry prepares the next model call after a failed one, as the journaled reply directs. It updates tried, and sleeps if
// the reply asks for a backoff, or waits if it asks for an operator. waitStep is the step of either.
func (a *agent) prepareRetry(ctx context.Context, waitStep protocol.StepID, reply adaptedReply, tried *retries) error {
	if reply.Question != "" {
		*tried = retries{}
		return a.awaitOperator(ctx, waitStep, reply.halt)
	}
	if tried.searches == nil {
		tried.searches = map[string]searchState{}
	}
	tried.searches[a.orOwn(reply.Fallback)] = reply.searchState
	tried.summaryWords = cmp.Or(reply.SummaryWords, tried.summaryWords)
	switch {
	case reply.NextModel != "":
		tried.fallback, tried.transient = reply.NextModel, tried.transient || reply.Failure != Rejected
		tried.ownRejected = tried.ownRejected || reply.Failure == Rejected && reply.Fallback == ""
	case reply.RetryMS > 0:
		*tried = retries{rounds: tried.rounds + 1, lost: tried.lost, searches: tried.searches, summaryWords: tried.summaryWords}
	default:
		// The reply asks for neither a fallback nor a backoff: the call reached a limit, its worker stopped, or it is
		// an older reply, after which images or reasoning were dropped in order to try again.
		return nil
	}
	if reply.Failure == Lost {
		tried.lost++
	}
	if reply.RetryMS == 0 {
		return nil
	}
	return a.run.Sleep(stepctx.WithBackoff(ctx, stepctx.Retry{}), waitStep, time.Duration(reply.RetryMS)*time.Millisecond)
}

// isFinal reports whether the call has failed and nothing is left to try.
func (r Reply) isFinal() bool { return r.Failure == Rejected && r.NextModel == "" }

// fail makes the error of a failed reply final. Only the provider's own refusal is a decision.
func (r Reply) fail(err error) error {
	if r.OwnLimit || r.Failure == ContextFull {
		return stepctx.Limit("its model's context is full, or the model gives no whole reply", err)
	}
	return workflow.Fail(err) //nolint:forbidigo // a service's rejection is a decision
}

// modelName returns the model to call. A fallback that another worker chose may not exist on this one.
func (a *agent) modelName(tried retries) string {
	if a.cfg.Models[tried.fallback] != nil {
		return tried.fallback
	}
	return a.in.Model
}

// fallbackOf returns the model that follows name in a round, or "".
func (a *agent) fallbackOf(name string) string {
	var round []string
	for next := a.in.Model; a.cfg.Models[next] != nil && !slices.Contains(round, next); next = a.cfg.Fallbacks[next] {
		round = append(round, next)
	}
	if i := slices.Index(round, name) + 1; i > 0 && i < len(round) {
		return round[i]
	}
	return ""
}

// nextModel returns the model to call at once after a failure, or "".
func (a *agent) nextModel(tried retries) string {
	if tried.fallback == a.in.Model {
		return ""
	}
	next := a.fallbackOf(a.modelName(tried))
	if next == "" && a.in.Conversation && tried.ownRejected {
		return a.in.Model
	}
	return next
}

func (a *agent) orOwn(fallback string) string { return cmp.Or(fallback, a.in.Model) }

// issuer returns the [Reply.Issuer] of a model.
func (a *agent) issuer(name string) string {
	info := infoOf(a.cfg.Models[name])
	return name + "/" + info.API + "/" + info.Name
}

// callModel asks one model for a reply. It returns an error only if the attempt must end.
func (a *agent) callModel(ctx context.Context, step protocol.StepID, turn int, req request, tried retries) (adaptedReply, error) {
	return a.checkCall(ctx, turn, a.makeCall(ctx, step, req, tried), tried)
}

// modelCall is a response or a failure that has yet to be checked.
type modelCall struct {
	probe   *probe
	req     request
	resp    Response
	failure *ModelError
}

// makeCall is the part of callModel that does not use the run.
func (a *agent) makeCall(ctx context.Context, step protocol.StepID, req request, tried retries) modelCall {
	p := &probe{agent: a, name: a.modelName(tried), req: req, summaryWords: tried.summaryWords}
	p.searchState = tried.searches[p.name]
	p.lastResort = p.name == a.in.Model && a.nextModel(tried) == ""
	var onText func(string)
	if req.Compacts == 0 {
		var stop func()
		onText, stop = streamText(ctx, step, a.anyTool(Tool.hasPolicy))
		defer stop()
	}
	defer stepctx.LendSlot(ctx)()

	resp, failure := p.searchChecked(ctx, tried, onText)
	if failure == nil && p.accepted.notice != "" {
		// The model accepted the request only without some content, so the user gets a notice instead of this response. If the
		// request was for a summary, drop the summary: the user must be told before a summary without that content replaces the
		// history.
		req.Compacts = 0
		p.discard(resp)
		resp, failure = p.tellUser(ctx)
	}
	return modelCall{p, req, resp, failure}
}

// checkCall turns a call into the reply that is journaled.
func (a *agent) checkCall(ctx context.Context, turn int, call modelCall, tried retries) (reply adaptedReply, err error) {
	p := call.probe
	req := call.req
	resp := call.resp
	if failure := call.failure; failure != nil {
		reply.Reply = a.failedReply(req, p.reclassify(*failure), tried)
		err = context.Cause(ctx)
		reply.Usage = reply.Usage.Add(p.spent)
		reply.searchState = p.searchState
		if reply.RetryMS > 0 {
			reply.Brief = shorten(cmp.Or(failure.Brief, failure.Message), maxProblemBytes)
		}
		if reply.Failure == SafetyStop {
			reply.haltWith(fmt.Sprintf("The provider of model %q has stopped this agent for safety (%s). Review what the agent has done.",
				p.name, shorten(cmp.Or(failure.Brief, failure.Message), maxProblemBytes)))
		}
	} else {
		if req.Compacts > 0 && endingOf(resp) == truncated {
			written := cmp.Or(resp.Usage.OutputTokens, estimateTokens(resp.Message.size()))
			reply.SummaryWords = max(cmp.Or(tried.summaryWords, written)/2, minSummaryWords)
		}
		if endingOf(resp) == filtered {
			resp.Usage = Usage{} // p.spent, which is added below, already includes this refused response
		} else if p.accepted.notice == "" {
			resp.Usage = p.usageOf(resp)
		}
		resp.Usage = resp.Usage.Add(p.spent)
		reply.Reply, err = a.checkReply(turn, req, resp, tried)
		if resp.Message.hasExtra() {
			reply.Issuer = a.issuer(p.name)
		}
	}
	reply.Estimated = reply.Estimated || p.estimated
	if reply.Failure == "" {
		reply.DiscardedTokens = p.spent.InputTokens
		reply.Adaptations = p.accepted.changes
		reply.Adapted = a.describeAdaptations(p.accepted.changes)
		if endingOf(resp) == filtered && resp.Message.Content != "" {
			// The refusal becomes the answer, and may quote the refused content. Leave its text out of later requests.
			at := a.history.position(len(a.history.exchanges))
			reply.Adaptations = append(reply.Adaptations, adaptation{Part: partReply, From: at, To: at})
		}
	}
	if p.name != a.in.Model {
		reply.Fallback = p.name
	}
	return reply, err
}

// reclassify changes the kind of a failure in two cases. A rejection of the account, such as a revoked key, becomes
// Unavailable, so that the run waits. A request that is too long, and that a summary
// cannot shorten, becomes Rejected, so that the next model gets the request. That second change is skipped if
// p.lastResort is set.
func (p *probe) reclassify(failure ModelError) ModelError {
	switch {
	case failure.Kind == Rejected && failure.Account:
		failure.Kind = Unavailable
	case failure.Kind == ContextFull && !p.lastResort && !p.compactsInstead():
		failure.Kind, failure.overflows = Rejected, true
	}
	return failure
}

func (a *agent) lostReply(req request, cause string) Reply {
	usage := Usage{InputTokens: req.InputTokens, OutputTokens: max(a.longestReply, lostOutputTokens)}
	return Reply{Failure: Lost, Error: cause, Usage: usage, Estimated: true}
}

// failedReply decides what follows a failed call.
func (a *agent) failedReply(req request, failure ModelError, tried retries) Reply {
	reply := Reply{Failure: failure.Kind, Error: shorten(failure.Message, maxProblemBytes), OwnLimit: failure.overflows}
	switch failure.Kind {
	case ContextFull, SafetyStop:
		return reply
	case overLimit:
		// No backoff is needed: the next request step finds max_tokens reached, and waits until it is raised.
		reply.Failure = Unavailable
		return reply
	case Rejected, ReasoningRejected, Unavailable:
	case Lost:
		fallthrough
	default:
		reply = a.lostReply(req, reply.Error)
		if tried.lost+1 >= maxLost {
			reply.Failure, reply.Error = Rejected, fmt.Sprintf("%d calls in a row failed: %s", maxLost, reply.Error)
			reply.OwnLimit = true
			return reply
		}
	}
	reply.NextModel = a.nextModel(tried)
	if reply.NextModel != "" || reply.Failure == Rejected && !tried.transient {
		return reply
	}
	if reply.Failure == Rejected { // a misconfigured fallback must not turn an outage into a failed run
		reply.Failure = Unavailable
	}
	limit := retryCap
	if tried.rounds >= longOutage {
		limit = longRetryCap
	}
	reply.RetryMS = max(backoff.Delay(retryBase, limit, tried.rounds+1), min(failure.RetryAfter, maxRetryAfter), time.Millisecond).Milliseconds()
	return reply
}
