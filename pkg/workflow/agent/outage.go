package agent

import "context"

// minimalPrompt has nothing of the task. It names JSON, because a server in JSON mode requires that word.
const minimalPrompt = "Reply with an empty JSON object."

// checkOutage tells an outage from a bad request, by a minimal request. It returns nil if the model answers that.
func (p *probe) checkOutage(ctx context.Context) *ModelError {
	resp, failure := p.ask(ctx, Request{Messages: []Message{{Role: RoleUser, Content: minimalPrompt}}})
	p.spent = p.spent.Add(resp.Usage)
	if failure == nil && endingOf(resp) != filtered {
		p.Answered = true
		return nil
	}
	if failure == nil {
		failure = &ModelError{Message: "the model refuses even a minimal request"}
	}
	if failure.endsSearch() {
		return failure
	}
	if failure.Kind != Unavailable {
		// The model rejects every request now, so the changes that were tried may have failed only for that reason.
		// Try them again after the outage.
		p.searchState = searchState{}
	}
	failure.Kind = Unavailable
	return failure
}

// sendChecked is send with a check for an outage. A broken server may reject every request, or report that every
// request is too long, and the agent would then drop content for nothing. So after such a failure, sendChecked sends a
// minimal request, and reports an outage if that fails too. Otherwise it sends a rejected request once more, but not
// one that was too long. It skips the check if the model has already answered a minimal request.
func (p *probe) sendChecked(ctx context.Context, changes []adaptation, onText func(string)) (Response, *ModelError) {
	resp, failure := p.send(ctx, changes, onText)
	if p.Answered {
		return resp, failure
	}
	rejected := failure != nil && failure.Kind == Rejected && !failure.Account
	overflows := failure != nil && failure.Kind == ContextFull && p.name == p.in.Model
	if p.in.Conversation && endingOf(resp) == filtered { // a filter may have stopped only this one reply
		p.discard(resp)
		rejected = true
	}
	if !rejected && !overflows {
		return resp, failure
	}
	if outage := p.checkOutage(ctx); outage != nil {
		return resp, outage
	}
	if rejected {
		return p.send(ctx, changes, nil)
	}
	return resp, failure
}

// searchChecked is search, but before a result that may end the run it checks that the model still answers.
func (p *probe) searchChecked(ctx context.Context, tried retries, onText func(string)) (Response, *ModelError) {
	resp, failure := p.search(ctx, onText)
	givesUp := endingOf(resp) == filtered
	if failure != nil {
		givesUp = failure.Kind == Rejected && !failure.Account || failure.Kind == Lost && tried.lost+1 >= maxLost
	}
	if givesUp {
		if outage := p.checkOutage(ctx); outage != nil {
			return Response{}, outage
		}
	}
	return resp, failure
}
