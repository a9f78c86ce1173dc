//go:build suite

package operator_test

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/leasehold/leasehold/test/property/operator/internal/script"
)

// Kinds of event.
const (
	// The service executed a request, answered it from its key, or did neither.
	executed     = "executed"
	deduplicated = "deduplicated"
	rejected     = "rejected"
	ignored      = "ignored"

	told  = "told"
	acted = "acted"
)

// Callers that are told outcomes.
const (
	submitter = "submitter"
	parent    = "workflow"
	model     = "model"
	mcpClient = "MCP client"
)

// event is something that happened outside the database.
type event struct {
	kind string
	// job is empty for an action on the whole site.
	job     string
	request script.Request
	// effect is the id of the effect that was made, reported or named.
	tool, operation, effect string
	// keyed marks a request with an idempotency key.
	keyed bool
	// path is that of the request. The service keeps keys for each path.
	path string
	// verb is the name of an action, and task its target.
	verb, task string
	// shown is what the product had printed before the operator pasted command.
	shown, command string
	// caller was told outcome.
	caller, outcome string
	// run is the one that has made a visit.
	run string
	// deadline is that of a submitted task, or zero.
	deadline time.Time
	// preview is what the product had said that a cancellation would do, or nil.
	preview *preview

	index int
	at    time.Time
	// lostAt is the index of the restore that discarded the database's record of the event, or 0.
	lostAt int
	// refused marks an action that Leasehold did not accept.
	refused bool
	// recovery marks an action that the runbook asked for.
	recovery bool
}

func (e event) is(verbs ...string) bool { return e.kind == acted && slices.Contains(verbs, e.verb) }
func (e event) isEffect() bool          { return e.kind == executed && e.request.Undoes == "" }

func (e event) isRequest() bool { return e.kind != acted && e.kind != told }

// ofCompensation reports whether a compensation run made the request, and not the workflow itself.
func (e event) ofCompensation() bool {
	return e.request.Undoes != "" && strings.Contains(e.operation, ":") && !strings.Contains(e.operation, ".undo/")
}

// lostBefore reports whether the database had lost e when later happened.
func (e event) lostBefore(later event) bool { return e.lostAt > 0 && e.lostAt < later.index }

func (e event) String() string {
	words := []string{strconv.Itoa(e.index), e.kind, e.verb, e.caller, e.tool, e.request.Step, e.outcome, e.effect, cmp.Or(e.operation, e.task), e.command}
	if e.request.Amount != 0 && e.request.Amount != script.Amount {
		words = append(words, fmt.Sprint("amount ", e.request.Amount))
	}
	if e.request.Undoes != "" {
		words = append(words, "undoes "+e.request.Undoes)
	}
	if e.preview != nil {
		words = append(words, fmt.Sprint("after a preview of ", e.preview.steps))
	}
	if e.recovery {
		words = append(words, "(runbook)")
	}
	if e.lostAt > 0 {
		words = append(words, "(lost)")
	}
	return strings.Join(filter(words, func(word string) bool { return word != "" }), " ")
}

// history is the record of a trial.
type history struct {
	mu     sync.Mutex // guards all below
	events []event
	// superseded holds the jobs that are repeating a lost run which a lost retry had replaced. What
	// that run is told describes the time before the retry, and has been judged then.
	superseded map[string]bool
}

func (h *history) add(e event) event {
	h.mu.Lock()
	defer h.mu.Unlock()
	e.index, e.at = len(h.events), time.Now()
	if e.kind == executed {
		e.effect = fmt.Sprint("effect", e.index)
	}
	if e.kind != told || !h.superseded[e.job] {
		h.events = append(h.events, e)
	}
	return e
}

func (h *history) tell(job, caller string, r script.Report) {
	h.add(event{kind: told, job: job, caller: caller, request: script.Request{Step: r.Step}, outcome: r.Outcome, effect: r.Effect})
}

func (h *history) length() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.events)
}

// attempt records an action before it is made, because its consequences can precede its response.
func (h *history) attempt(e event, do func() bool) bool {
	e.kind = acted
	e = h.add(e)
	accepted := do()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.events[e.index].refused = !accepted
	return accepted
}

// lose marks the events between a backup and its restore.
func (h *history) lose(backup, restore int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i := backup + 1; i < restore; i++ {
		h.events[i].lostAt = restore
	}
}

func (h *history) setSuperseded(job string, superseded bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.superseded[job] = superseded
}

func (h *history) where(match func(event) bool) []event {
	h.mu.Lock()
	defer h.mu.Unlock()
	return filter(h.events, func(e event) bool { return !e.refused && match(e) })
}

// of returns the events of a job and of the site.
func (h *history) of(job string) []event {
	return h.where(func(e event) bool { return e.job == job || e.job == "" })
}
