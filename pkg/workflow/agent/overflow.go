package agent

import (
	"cmp"
	"context"
	"slices"
)

// minViewBytes leaves enough of a result to tell its outcome.
const minViewBytes = 400

// compactsInstead reports whether a request that exceeded the context window is handled by a compaction. It is false
// for a fallback model: a compaction is permanent, and the task's own model may have a larger window.
func (p *probe) compactsInstead() bool {
	h := p.history
	if p.name != p.in.Model || !h.canShrink(p.req) {
		return false
	}
	if p.req.Compacts > 0 {
		return true
	}
	if from, _ := h.newestMessage(); p.in.Conversation && h.awaitsAnswer() && from <= h.position(0) {
		return false // only the new message is left
	}
	return p.lastResort || !h.hasLongPromptAtFallback()
}

// hasLongPromptAtFallback reports whether the history has only one exchange, which came from a fallback model and is
// shorter than the prompt. Summarizing that exchange would save little, and would remove its tool results before the
// fallback model has read them.
func (h *history) hasLongPromptAtFallback() bool {
	return len(h.exchanges) == 1 && h.exchanges[0].fallback != "" && h.prompt.size() > h.exchanges[0].size
}

// shorter returns changes that cut the history's texts, for a request that exceeds the context window. It halves the
// length limit of previous until the request gets shorter, and returns nil once the limit has reached minViewBytes. The
// user's newest message is never cut, even if calls have followed it. For the task's own model, shorter returns nil
// unless the run is a conversation and no fallback is left.
func (p *probe) shorter(changes, previous []adaptation) []adaptation {
	if p.name == p.in.Model && (!p.in.Conversation || !p.lastResort) {
		return nil
	}
	from, to := p.history.newestMessage()
	next := slices.Concat(p.change(partSize, 0, from-1), p.change(partSize, to+1, p.history.newest()))
	next = slices.DeleteFunc(next, func(c adaptation) bool { return c.From > c.To })
	limit := p.history.size
	if previous != nil {
		limit = previous[0].MaxBytes
	}
	for limit > minViewBytes {
		limit /= 2
		for i := range next {
			next[i].MaxBytes = limit
		}
		if !p.sameRequest(slices.Concat(changes, previous), slices.Concat(changes, next)) {
			return next
		}
	}
	return nil
}

// declineLongMessage handles a user's new message that is too long for every model. If the request fits without it,
// the message is left out from now on and the user is told, so that the conversation goes on.
func (p *probe) declineLongMessage(ctx context.Context, current trial, overflow *ModelError) (Response, *ModelError) {
	if !p.in.Conversation || !p.lastResort || !p.history.awaitsAnswer() || p.req.Compacts > 0 {
		return Response{}, overflow
	}
	changes := slices.Concat(current.changes, p.withoutMessage())
	resp, failure := p.send(ctx, changes, nil)
	if failure != nil {
		return resp, failure
	}
	p.accepted = trial{changes, cmp.Or(current.notice, messageTooLong)}
	return Response{Usage: resp.Usage}, nil
}
