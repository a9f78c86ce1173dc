package operator_test

import (
	"path"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/test/property/operator/internal/script"
)

// exception is a violation that does not fail the test. testdata has a case of each under its name,
// which fails once the exception is no longer needed.
type exception struct {
	name    string
	matches func(violation) bool
}

// knownFailures are faults of Leasehold that have yet to be fixed.
var knownFailures = []exception{
	// No command gives up an undo that the service always rejects.
	{"rejected-undo-has-no-exit", func(v violation) bool {
		return v.rule == tasksEnd && undoIsImpossible(v.job, v.events)
	}},
	// A settled operation stays unknown, which prevents the erasure of its task.
	{"settled-task-cannot-be-erased", func(v violation) bool {
		return v.rule == erasureWorks && slices.ContainsFunc(v.events, func(e event) bool { return e.is("settle") })
	}},
	// The audit has recorded an effect before its lost settlement could be repeated, and no command
	// marks its undo as done.
	{"audit-forestalls-lost-settlement", func(v violation) bool {
		return v.rule == undoOnce && v.earlier.is("settle") && v.earlier.lostBefore(v.event) && tools[v.earlier.tool].listed &&
			slices.ContainsFunc(v.events, func(e event) bool { return e.isEffect() && e.effect == v.earlier.effect && e.lostBefore(v.event) })
	}},
	// Cancel and Compensate return nil for a child that has succeeded unread, and undo nothing.
	{"succeeded-child-is-not-compensated", func(v violation) bool {
		return v.rule == undoneHolds && v.event.caller == parent && slices.ContainsFunc(v.job.Steps, func(s script.Step) bool {
			return s.Kind == script.Abandon && job{Steps: s.Steps}.call(v.event.request.Step).ID != "" && v.succeededChildren[s.ID]
		})
	}},
	// A child can be retried after its failure has made an ancestor compensate.
	{"child-of-compensated-task-is-retried", func(v violation) bool {
		return v.rule == undoneHolds && v.earlier.caller == submitter &&
			v.between(func(e event) bool { return e.is("retry") && strings.HasPrefix(e.task, "child/") })
	}},
	// A fresh retry starts a new child while a retried one of the old run is still live.
	{"fresh-retry-leaves-a-retried-child-running", func(v violation) bool {
		retry, ok := find(v.events, func(e event) bool {
			return e.is("retry") && run{Task: e.task}.isChild() && v.job.child(path.Base(e.task)).call(v.event.request.Step).ID != ""
		})
		return ok && v.rule == effectOnce && v.event.operation != v.earlier.operation && slices.ContainsFunc(v.events, func(e event) bool {
			return e.is("retry-repeat-effects") && retry.index < e.index && e.index < v.earlier.index
		})
	}},
	// A call at /mcp can be retried after its caller was told that it had no effect.
	{"failed-mcp-call-is-retried", func(v violation) bool {
		return v.rule == noEffectHolds && v.earlier.caller == mcpClient && v.between(isRetry)
	}},
	// A fresh retry restarts only the last run of a chain, whose earlier runs were compensated too.
	{"compensated-chain-restarts-in-the-middle", func(v violation) bool {
		last := slices.IndexFunc(v.job.Steps, func(s script.Step) bool { return s.Kind == script.Continue })
		return v.rule == successHolds && v.event.kind == told && last > 0 && job{Steps: v.job.Steps[:last]}.call(v.event.request.Step).ID != "" &&
			v.between(func(e event) bool { return e.is("retry-repeat-effects", "retry-fresh") })
	}},
	// A plan that reused the result of a stopped repeat gets null in its place once it is resumed.
	{"resumed-plan-loses-a-reused-result", func(v violation) bool {
		step := v.job.call(v.event.request.Step)
		effect, happened := find(v.events, func(e event) bool { return e.isEffect() && e.request.Step == step.ID })
		fresh, repeated := find(v.events, func(e event) bool { return e.index > effect.index && e.is("retry-repeat-effects") })
		return v.rule == successHolds && v.job.Kind == planJob && v.event.effect == "" && v.earlier.kind == "" && tools[step.Tool].once &&
			happened && repeated &&
			v.between(func(e event) bool {
				return e.index > fresh.index && e.is("retry", "retry-keep-signals", "retry-by-filter")
			})
	}},
	// The undo of an amended call has the values of the original request.
	{"undo-ignores-amendment", func(v violation) bool {
		return v.rule == undoMatches && v.earlier.isEffect() && v.earlier.request.Amount != script.Amount && v.event.request.Amount == script.Amount
	}},
}

// exclusions are what no design can prevent after a loss. docs/design/guarantees.md states them.
var exclusions = []exception{
	// A rejection or a timeout leaves no effect for an audit to find, so its call can still be sent.
	{"lost-failure-is-sent", func(v violation) bool {
		return v.event.isEffect() && v.earlier.kind == told && v.earlier.lostBefore(v.event) && v.lostFailure()
	}},
	// A run whose cancellation was lost succeeds without a send. No audit lists its undo, or it has no call left to hold.
	{"cancelled-run-finishes-first", func(v violation) bool {
		lost := filter(v.events, func(e event) bool { return e.lostAt == v.earlier.lostAt })
		return v.rule == successHolds && v.event.kind == told && v.earlier.lostBefore(v.event) &&
			slices.ContainsFunc(lost, func(e event) bool { return e.is("cancel", "cancel-by-filter") }) &&
			!v.between(func(e event) bool { return e.index > v.earlier.lostAt && (e.isEffect() || e.is("cancel")) }) &&
			(!slices.ContainsFunc(lost, func(e event) bool { return e.kind == executed && !e.isEffect() && tools[e.tool].listed }) ||
				!slices.ContainsFunc(lost, func(e event) bool { return e.isEffect() || e.is("confirm") }))
	}},
	// Without list.intent, nothing can restore the intent of a lost task.
	{"lost-unlisted-intent-is-repeated", func(v violation) bool {
		return (v.rule == effectOnce || v.rule == noEffectHolds) && v.job.clientRepeats() &&
			v.earlier.isEffect() && !tools[v.earlier.tool].listsIntent && v.earlier.lostBefore(v.event) &&
			!v.between(func(e event) bool { return e.is("confirm") && e.effect == v.earlier.effect && !e.lostBefore(v.event) }) &&
			v.between(func(e event) bool { return e.is("release") })
	}},
}

// exception returns the name of the exception that covers v, or "".
func (v violation) exception() string {
	found, _ := find(slices.Concat(knownFailures, exclusions), func(e exception) bool { return e.matches(v) })
	return found.name
}

func (v violation) isKnownFailure() bool {
	return slices.ContainsFunc(knownFailures, func(e exception) bool { return e.matches(v) })
}

// between reports whether a matching event lies between the two of the violation.
func (v violation) between(match func(event) bool) bool {
	return slices.ContainsFunc(v.events, func(e event) bool { return v.earlier.index < e.index && e.index < v.event.index && match(e) })
}

// lostFailure reports whether the earlier statement followed from a timeout, or from a lost rejection
// of a call that the service has since executed.
func (v violation) lostFailure() bool {
	return v.job.call(v.earlier.request.Step).Timeout || slices.ContainsFunc(v.events, func(r event) bool {
		return r.kind == rejected && r.index < v.earlier.index && slices.ContainsFunc(v.events, func(e event) bool {
			return e.kind == executed && e.tool == r.tool && e.request.Step == r.request.Step && v.earlier.lostBefore(e) && e.index <= v.event.index
		})
	})
}

// undoIsImpossible reports whether the service has rejected an undo that it will always reject.
func undoIsImpossible(j job, events []event) bool {
	return slices.ContainsFunc(events, func(e event) bool {
		return e.kind == rejected && e.request.Undoes != "" && j.call(e.request.Step).UndoFault == refuse
	})
}
