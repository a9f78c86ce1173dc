package agent

import (
	"cmp"
	"context"
	"errors"
	"reflect"
	"slices"

	"github.com/leasehold/leasehold/pkg/tracing"
)

// overLimit ends probe.search when its next request would exceed max_tokens. This kind is never journaled.
const overLimit ErrorKind = "over_limit"

// endsSearch reports whether no further request may follow e, even if e answers a request that was only a check.
func (e *ModelError) endsSearch() bool { return e.Kind == overLimit || e.Kind == SafetyStop }

// probe sends a request to one model. If the model rejects it, probe tries variants, for example without images, until
// one is accepted. The accepted variant shows what was wrong; the wording of errors is not used for that. This type is
// unrelated to the probe of a paused tool.
type probe struct {
	*agent
	searchState

	name string
	req  request
	// lastResort is set if this is the task's own model, and no fallback model is left to try the unchanged request.
	lastResort bool
	// refusal is the first response in which the model refused to answer. spent is the usage of all discarded responses.
	refusal *Response
	spent   Usage
	// estimated is set if the usage of a response was estimated.
	estimated bool
	// accepted is the variant of the request that the model has accepted.
	accepted trial
	// summaryWords limits a summary, unless it is 0.
	summaryWords int
}

// search sends the request, and then its variants (see trials), until the model answers one. A variant can fail by a
// rejection, which is an error from the API, or by a refusal, which is a response in which the model declines to answer. If
// all variants fail, search returns the first refusal, if any, and the original request's rejection, if any. An error that no
// variant can cure ends the search at once. Only the first request streams.
func (p *probe) search(ctx context.Context, onText func(string)) (Response, *ModelError) {
	var (
		trials    []trial
		current   trial
		shortened []adaptation
		rejection *ModelError
	)
	for ; ; onText = nil {
		changes := slices.Concat(current.changes, shortened)
		resp, failure := p.sendChecked(ctx, changes, onText)
		switch {
		case failure == nil && endingOf(resp) != filtered:
			p.accepted = trial{changes, current.notice}
			return resp, nil
		case failure == nil:
			p.refusal = cmp.Or(p.refusal, &resp)
			p.discard(resp)
		case failure.Kind == ContextFull && !p.compactsInstead():
			shortened = p.shorter(current.changes, shortened)
			if shortened == nil {
				return p.declineLongMessage(ctx, current, failure)
			}
			continue
		case failure.Kind != Rejected || failure.Account:
			return resp, failure
		}
		if trials == nil {
			rejection = failure
			trials = p.trials()
		} else {
			p.NextTrial++
		}
		if p.NextTrial >= len(trials) {
			return *cmp.Or(p.refusal, &resp), rejection
		}
		current = trials[p.NextTrial]
	}
}

// discard counts the tokens of a response that is thrown away, because the provider bills it too.
func (p *probe) discard(resp Response) { p.spent = p.spent.Add(p.usageOf(resp)) }

// usageOf estimates the usage if the server reports none.
func (p *probe) usageOf(resp Response) Usage {
	if resp.Usage.InputTokens > 0 && resp.Usage.OutputTokens >= 0 {
		return resp.Usage
	}
	p.estimated = true
	return Usage{InputTokens: p.req.InputTokens, OutputTokens: estimateTokens(resp.Message.size())}
}

func (p *probe) question(v view) Request {
	if p.req.Compacts > 0 {
		return v.summaryRequest(p.req, p.summaryWords)
	}
	return Request{Messages: v.messages(p.issuer(p.name)), Tools: v.functions}
}

func (p *probe) sameRequest(one, other []adaptation) bool {
	return reflect.DeepEqual(p.question(p.viewFor(p.name, one...)), p.question(p.viewFor(p.name, other...)))
}

func (p *probe) change(what part, from, to int) []adaptation {
	return []adaptation{{Issuer: p.issuer(p.name), Part: what, From: from, To: to}}
}

// send applies changes to a copy of the history, and sends the resulting request to the model.
func (p *probe) send(ctx context.Context, changes []adaptation, onText func(string)) (Response, *ModelError) {
	v := p.viewFor(p.name, changes...)
	info := infoOf(p.cfg.Models[p.name])
	// Some servers cut a long request without an error.
	if p.name != p.in.Model && info.ContextTokens > 0 && estimateTokens(v.size)*100 >= info.ContextTokens*compactAt {
		return Response{}, &ModelError{Kind: ContextFull, Message: "the request is too long for context_tokens"}
	}
	if p.relayed != nil {
		p.relayed.adapt(p.issuer(p.name), slices.Concat(p.history.adaptations, changes))
	}
	question := p.question(v)
	question.OnText = onText
	return p.ask(ctx, question)
}

// ask sends one request to the model. Once responses have been discarded, ask first checks max_tokens, counting their
// tokens and this request's input, and fails with overLimit if the limit is reached. For the first request, nextReply
// has checked the limits.
func (p *probe) ask(ctx context.Context, question Request) (Response, *ModelError) {
	if spent := p.spent.Total(); spent > 0 && p.limits.MaxTokens > 0 && p.reachedLimit(spent+p.req.InputTokens) != "" {
		return Response{}, &ModelError{Kind: overLimit, Message: "the model did not accept the request, and max_tokens allows no further one"}
	}
	model := p.cfg.Models[p.name]
	info := infoOf(model)
	traced, span := tracing.Chat(ctx, tracing.ChatRequest{
		Agent: Name, TaskID: p.run.TaskID(), Provider: cmp.Or(info.Provider, "custom"), Model: cmp.Or(info.Name, p.name),
	})
	defer span.End()
	resp, err := model.Complete(traced, question)
	if err == nil {
		span.ChatReplied(tracing.ChatResponse{
			ID: resp.ID, Model: resp.Model, FinishReason: resp.FinishReason,
			InputTokens: resp.Usage.InputTokens, OutputTokens: resp.Usage.OutputTokens,
		})
		return resp, nil
	}
	failure := ModelError{Kind: Lost, Message: err.Error()}
	if known, ok := errors.AsType[*ModelError](err); ok {
		failure = *known
	}
	span.ChatFailed(string(failure.Kind))
	if failure.Kind == ReasoningRejected {
		failure.Kind = Rejected
	}
	return Response{}, &failure
}
