package agent

import (
	"reflect"
	"slices"
)

// maxSingleResults limits how many tool results are left out one by one to find the one that a model refuses.
const maxSingleResults = 16

// trial is one way to adapt a rejected request.
type trial struct {
	changes []adaptation
	// notice, if set, tells the user what was left out. It replaces the model's response, so no tool call of that
	// response runs. It must be set if the changes leave out something that the user wrote.
	notice notice
}

// trials lists the variants of a rejected request to try, starting with those that leave out the least. Each change is tried
// alone before it is combined with others, so that harmless content is rarely dropped along with the content that caused the
// rejection.
func (p *probe) trials() (list []trial) {
	if p.relayed != nil {
		return p.reasoningTrials()
	}
	newest := p.history.newest()
	requests := []Request{p.question(p.viewFor(p.name))}
	add := func(changes []adaptation, told notice) {
		next := p.question(p.viewFor(p.name, changes...))
		if !slices.ContainsFunc(requests, func(other Request) bool { return reflect.DeepEqual(next, other) }) {
			list = append(list, trial{changes, told})
			requests = append(requests, next)
		}
	}
	suspects := p.refusedByOthers()
	add(suspects, "")
	combined := suspects
	// Skip the changes to schemas, reasoning, images and tools if the model refused to answer. It objected to the
	// content, so those changes are unlikely to help, and each try costs tokens.
	if p.refusal == nil {
		for _, what := range []part{partSchemas, partReasoning, partForeign, partImages, partTools} {
			whole := p.change(what, 0, newest)
			if p.sameRequest(whole, nil) {
				continue
			}
			if what == partImages {
				add(p.change(what, newest, newest), "")
				add(p.change(what, 0, newest-1), "")
			}
			combined = slices.Concat(combined, whole)
			add(whole, "")
			add(combined, "")
		}
	}
	if !p.in.Conversation || !p.lastResort && p.refusal == nil {
		return list
	}
	for _, t := range p.textTrials() {
		for _, base := range [][]adaptation{nil, suspects, combined} {
			add(slices.Concat(base, t.changes), t.notice)
		}
	}
	return list
}

// refusedByOthers returns changes that leave out the tool results which other models have refused. When a fallback
// rejects the same history, those are the likeliest cause.
func (p *probe) refusedByOthers() (list []adaptation) {
	for _, c := range p.history.adaptations {
		if c.Part != partResult || c.Issuer == "" {
			continue
		}
		c.Issuer = p.issuer(p.name)
		if !slices.Contains(p.history.adaptations, c) {
			list = append(list, c)
		}
	}
	return list
}

// textTrials returns trials that leave text out of the request: first the new message and results, which no model has
// accepted yet, and then the earlier history as a whole. Their number does not grow with the history.
func (p *probe) textTrials() (list []trial) {
	h := p.history
	// lastRead is the position before the new message and the new results.
	lastRead := h.newest()
	var message, results []adaptation
	if h.awaitsAnswer() {
		message = p.withoutMessage()
		lastRead = message[0].From - 1
	}
	var together []trial
	if i := lastRead - h.position(0); i >= 0 && len(h.exchanges[i].messages) > 1 {
		list, together = p.resultTrials(h.exchanges[i], lastRead)
		results = together[len(together)-1].changes
		lastRead--
	}
	unread := slices.Concat(results, message)
	list = slices.Concat(list, []trial{{message, messageRefused}}, together, []trial{{unread, resultsRefused}})

	if p.req.Compacts > 0 {
		lastRead = min(lastRead, h.position(p.req.Compacts-1))
	}
	earlier := p.change(partText, 0, lastRead)
	for _, more := range [][]adaptation{p.change(partReplyText, 0, lastRead), p.change(partReply, 0, lastRead), p.change(partSummary, 0, h.compacted)} {
		earlier = slices.Concat(earlier, more)
		list = append(list, trial{earlier, historyRefused}, trial{slices.Concat(earlier, unread), everythingRefused})
	}
	return list
}

// resultTrials returns trials that leave out tool results of an exchange. Each trial in singly leaves out one result. The trials
// in together leave out several results, the model's reply, or both.
func (p *probe) resultTrials(e exchange, at int) (singly, together []trial) {
	// outputs leaves out only what tools have returned. The model still reads errors, denials and the user's answers.
	var outputs, all []adaptation
	for _, m := range e.messages[1:] {
		t := trial{changes: p.change(partResult, at, at)}
		t.changes[0].CallID = m.CallID
		if p.isUsersAnswer(e, m) {
			// The user is told that this answer was refused, so hide it from every model, or a fallback could act on
			// it later.
			t.changes[0].Issuer = ""
			t.notice = messageRefused
		} else if !m.IsError {
			outputs = append(outputs, t.changes...)
		}
		all = append(all, t.changes...)
		singly = append(singly, t)
	}
	reply := p.change(partReply, at, at)
	for _, changes := range [][]adaptation{outputs, reply, all, slices.Concat(all, reply)} {
		together = append(together, trial{changes, resultsRefused})
	}
	return singly[:min(len(singly), maxSingleResults)], together
}

// withoutMessage returns the change that hides the user's newest message from all models. The user is told that the message was
// refused, so no model may act on it later.
func (p *probe) withoutMessage() []adaptation {
	from, to := p.history.newestMessage()
	return []adaptation{{Part: partText, From: from, To: to}}
}

// newestMessage returns the first and the last position of the user's latest consecutive messages.
func (h *history) newestMessage() (from, to int) {
	last := len(h.exchanges) - 1
	for last >= 0 && !h.exchanges[last].isUser() {
		last--
	}
	if last < 0 {
		return h.promptAt, h.promptAt
	}
	first := last
	for first > 0 && h.exchanges[first-1].isUser() {
		first--
	}
	if first == 0 && h.prompt.Role != "" && h.promptAt == h.compacted {
		return h.promptAt, h.position(last)
	}
	return h.position(first), h.position(last)
}
