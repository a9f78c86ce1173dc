package control

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// CauseKinds returns all kinds of cause. A run with several causes gets the earliest in this list.
func CauseKinds() []store.CauseKind {
	return []store.CauseKind{
		store.CauseReview, store.CauseApproval, store.CauseQuestion, store.CauseBlocked, store.CauseNoWorker, store.CausePaused,
		store.CauseNoDispatcher, store.CauseToolDown, store.CauseModelDown, store.CauseLostResponse, store.CauseRetrying,
		store.CauseChild, store.CauseLimit,
	}
}

// CauseTitle returns the display name of a kind of cause.
func CauseTitle(kind store.CauseKind) string {
	titles := map[store.CauseKind]string{
		store.CauseReview: "manual review", store.CauseBlocked: "blocked code", store.CauseChild: "stuck child",
	}
	return cmp.Or(titles[kind], strings.ReplaceAll(string(kind), "_", " "))
}

const (
	// patience is how long work may wait for a worker or a dispatcher without a known reason before it
	// counts as stuck.
	patience = time.Minute
	// probeTime is how long a tool counts as down after its pause, while one call tests it.
	probeTime = 5 * time.Second
)

// diagnosis works out causes from facts that have been masked.
type diagnosis struct {
	workers store.LiveWorkers
	// children maps a run to the runs that it waits for.
	children map[protocol.RunID][]store.RunFacts
	// hideShared is that of the caller.
	hideShared bool
}

// causeOf returns the most urgent cause of a run, or nil if it is not stuck.
func (d diagnosis) causeOf(f store.RunFacts) *store.Cause {
	if f.Status.Terminal() {
		return nil
	}
	causes := []*store.Cause{d.parkCause(f), crashCause(f), d.queueCause(f), d.retryCause(f), d.childCause(f)}
	for _, o := range f.Operations {
		if c := operationCause(f, o); c != nil {
			c.OperationID = o.OperationID
			causes = append(causes, c)
		}
	}
	return mostUrgent(causes)
}

func mostUrgent(causes []*store.Cause) *store.Cause {
	if causes = slices.DeleteFunc(causes, func(c *store.Cause) bool { return c == nil }); len(causes) == 0 {
		return nil
	}
	kinds := CauseKinds()
	return slices.MinFunc(causes, func(a, b *store.Cause) int {
		return cmp.Or(slices.Index(kinds, a.Kind)-slices.Index(kinds, b.Kind), a.Since.Compare(b.Since))
	})
}

func newCause(kind store.CauseKind, since time.Time, summary, advice string) *store.Cause {
	return &store.Cause{Kind: kind, Since: since, Summary: oneLine(summary), Advice: advice}
}

// parkCause covers the reasons that a worker records when it parks a run.
func (d diagnosis) parkCause(f store.RunFacts) *store.Cause {
	switch {
	case f.FailedUndo != "":
		c := newCause(store.CauseReview, f.Since, "waits for an undo that has failed", "Retry the undo's task, or settle the operation.")
		c.OperationID = f.FailedUndo
		return c
	case f.Question != nil:
		return newCause(store.CauseQuestion, f.Since, "needs an answer: "+f.Question.Text, "Answer the question.")
	case f.Blocked != nil:
		return newCause(store.CauseBlocked, f.Since, "code does not fit the journal: "+f.Blocked.Reason,
			"Deploy the code that wrote the journal, or let the run continue with the current code.")
	case f.MissingTool != "":
		return newCause(store.CauseNoWorker, f.Since, "no worker with tool "+f.MissingTool+" has taken it",
			"Check the name, or add the tool and its data rules to the workers' configuration. A change may also await leasehold tool dismiss (see tool list).")
	case f.MissingModel != "":
		if short := shortageOf(d.workers.Reports, demand{f.Workflow, f.Queue, f.MissingModel}); short.missing != "" && !d.workers.Incomplete {
			return newCause(store.CauseNoWorker, f.Since, short.summary(), short.advice(d.hideShared))
		}
		return newCause(store.CauseNoWorker, f.Since, "no worker with model "+f.MissingModel+" has taken it", "Add the model to all workers of its queue.")
	}
	return nil
}

// suspectAttempts is how many leases a run loses before it is tried apart, as in run/suspect.sql.
const suspectAttempts = 2

// crashCause covers a run that keeps losing its worker.
func crashCause(f store.RunFacts) *store.Cause {
	lost := f.Attempts
	if f.Executing {
		lost--
	}
	switch {
	case f.TakenOver && lost > suspectAttempts:
		return newCause(store.CauseRetrying, f.Since, fmt.Sprintf("may be killing its worker: attempt %d of %d ended with a lost lease", lost, f.MaxAttempts),
			"Check the worker's exit and memory, or cancel the run. It fails when its attempts are used up.")
	case f.TakenOver && !f.Executing:
		return newCause(store.CauseLimit, f.Since, "has lost its worker twice, and waits to be tried apart from other such runs", "Wait, or add workers.")
	}
	return nil
}

// queueCause covers a run that waits for admission or for a worker.
func (d diagnosis) queueCause(f store.RunFacts) *store.Cause {
	if c := f.Concurrency; c != nil {
		return newCause(store.CauseLimit, c.Since, fmt.Sprintf("concurrency key %s is at its limit of %d", c.Key, c.Limit),
			"The run starts when an earlier run with this key ends.")
	}
	if f.DueAt.IsZero() || f.DueAt.After(f.Now) {
		return nil
	}
	short := shortageOf(d.workers.Reports, demand{f.Workflow, f.Queue, f.Model})
	switch p := f.QueuePause; {
	case f.Gate == "closed": // workers may be unable to report
		return newCause(store.CausePaused, f.DueAt, "the gate is closed", "Open the gate.")
	case short.missing != "" && !d.workers.Incomplete:
		return newCause(store.CauseNoWorker, f.DueAt, short.summary(), short.advice(d.hideShared))
	case p != nil:
		return newCause(store.CausePaused, later(p.Since, f.DueAt), fmt.Sprintf("queue %s is paused by %s: %s", f.Queue, p.Actor, p.Reason), "Resume the queue.")
	case f.Now.Sub(f.DueAt) < patience:
		return nil
	case short.missing != "":
		return newCause(store.CauseNoWorker, f.DueAt, "no worker has taken it, and none reports "+short.missing,
			"Some workers do not report what they serve. Check their workflows, queues and free slots.")
	}
	return newCause(store.CauseLimit, f.DueAt, "waiting for a free worker on queue "+f.Queue, "Add workers or raise worker.slots.")
}

// serverPrefix starts a model's error. It would push the status out of a narrow column.
var serverPrefix = regexp.MustCompile(`^\S+ responded with `)

// retryCause covers errors that the run retries by itself.
func (d diagnosis) retryCause(f store.RunFacts) *store.Cause {
	switch {
	case f.AttemptError != nil && !f.Executing:
		// After a grace period, a worker that lacks the model fails the attempt.
		if short := shortageOf(d.workers.Reports, demand{f.Workflow, f.Queue, f.Model}); short.missing == "model "+f.Model && !d.workers.Incomplete {
			return newCause(store.CauseNoWorker, f.Since, short.summary(), short.advice(d.hideShared))
		}
		attempt := fmt.Sprintf("attempt %d of %d", f.Attempts, f.MaxAttempts)
		if f.Attempts == 0 { // an attempt that made progress is not counted
			attempt = "an attempt"
		}
		return newCause(store.CauseRetrying, f.Since, attempt+" failed: "+errorText(f.AttemptError),
			"Fix the cause of the error, or cancel the run. It fails when its attempts are used up.")
	case f.ModelError != nil:
		var reply struct{ Fallback string }
		model := "model " + f.Model
		if f.Model == "" { // a Go workflow names its model in its code
			model = "the model"
		}
		summary := model + " is unavailable: "
		if json.Unmarshal(f.ModelError, &reply) == nil && reply.Fallback != "" {
			summary = model + " and its fallback " + reply.Fallback + " are unavailable: "
		}
		return newCause(store.CauseModelDown, f.Since, summary+serverPrefix.ReplaceAllString(errorText(f.ModelError), ""),
			"Check the model's server, or cancel the run. It keeps retrying.")
	case f.StepError != nil && f.DueAt.After(f.Now):
		return newCause(store.CauseRetrying, f.Since, "a step failed and is retried: "+errorText(f.StepError),
			"Fix the cause of the error, or cancel the run. The step's retry policy decides when it gives up.")
	}
	return nil
}

// childCause passes on the most urgent cause among the descendants that a run waits for.
func (d diagnosis) childCause(f store.RunFacts) *store.Cause {
	var causes []*store.Cause
	for _, child := range d.children[f.RunID] {
		c := d.causeOf(child)
		if c != nil && c.RunID == nil {
			c.RunID, c.Summary = &child.RunID, "child "+child.Workflow+": "+c.Summary
		}
		causes = append(causes, c)
	}
	c := mostUrgent(causes)
	if c != nil {
		c.Kind = store.CauseChild
	}
	return c
}

func operationCause(f store.RunFacts, o store.OperationFacts) *store.Cause {
	cause := func(kind store.CauseKind, summary, advice string) *store.Cause {
		return newCause(kind, o.Since, summary, advice)
	}
	const retried = "Check the tool's service and configuration. The call is sent once the error is gone."
	unknown, evidence := o.Status == protocol.OperationUnknown, describeEvidence(o.Basis, o.Evidence)
	switch {
	case o.Hold == "failover":
		return cause(store.CauseApproval, "call to "+o.Tool+" is held, because a failover may have lost the record of a send",
			"Check the remote service. If the call took effect, mark it succeeded. Otherwise release, approve or deny it.")
	case o.Hold == "rule":
		return cause(store.CauseLimit, "call to "+o.Tool+" has no usable value for the intent or resource under the rules in force",
			"Finish or reverse the rollout (see leasehold tool list), amend the request with the missing or encrypted value, or cancel the run.")
	case o.NeedsApproval:
		return cause(store.CauseApproval, "call to "+o.Tool+" needs approval", "Approve or deny the operation.")
	case unknown && o.Attention != "":
		return cause(store.CauseReview, "call to "+o.Tool+" needs manual review: "+o.Attention,
			"Find out at the remote service whether the call took effect, and resolve the operation.")
	case o.Pause.ByOperator && o.Pause.Until.After(f.Now):
		return cause(store.CausePaused, "tool "+o.Tool+" is paused by "+o.Pause.Reason, "Resume the tool, or wait for the end of its pause.")
	case unknown && o.Basis == "in_progress": // the remote service is working on it
		return nil
	case f.Gate != "open":
		return cause(store.CausePaused, "the gate stops calls to "+o.Tool, "Open the gate.")
	case unknown && (o.Basis == "not_sent" || o.Basis == "not_executed"):
		basis := strings.ReplaceAll(o.Basis, "_", " ")
		if !strings.HasPrefix(evidence, basis) {
			evidence = basis + ": " + evidence
		}
		return cause(store.CauseToolDown, "tool "+o.Tool+" is unavailable: "+evidence, retried)
	case unknown:
		return cause(store.CauseLostResponse, "outcome of the call to "+o.Tool+" is unknown: "+cmp.Or(evidence, "no response"),
			"The reconciler queries the tool or resends the call. If this lasts, check that the tool and a reconciler are running.")
	case !o.Pause.ByOperator && o.Pause.Until.Add(probeTime).After(f.Now):
		return cause(store.CauseToolDown, strings.TrimSuffix("tool "+o.Tool+" is unavailable: "+o.Pause.Reason, ": "), retried)
	case o.LimitedBy != "" && o.Hold == "":
		return cause(store.CauseLimit, fmt.Sprintf("tool %s is at its limit (%s)", o.Tool, o.LimitedBy), "Wait, or raise the limit if the service allows it.")
	case f.Now.Sub(later(o.Since, o.Pause.Until)) < patience:
		return nil
	case o.Hold != "" || o.ResourceBusy:
		return cause(store.CauseLimit, "call to "+o.Tool+" waits for an earlier call with the same intent or resource",
			"Resolve the tool's open operations.")
	}
	return cause(store.CauseNoDispatcher, "no dispatcher has sent the call to "+o.Tool, "Start a dispatcher whose configuration has this tool and its data rules (see leasehold tool list).")
}

// errorText returns the message of a masked failure, attempt, step error or model reply.
func errorText(doc json.RawMessage) string {
	var e struct {
		Error, Message string
		Masked         string `json:"$masked"`
	}
	_ = json.Unmarshal(doc, &e) // a document of another shape is shown whole
	if e.Masked != "" {
		return maskText(e.Masked, true)
	}
	return cmp.Or(e.Error, e.Message, string(doc))
}

// maxLine is the number of characters in a cause's summary or a listed error.
const maxLine = 300

func oneLine(text string) string {
	line := []rune(strings.Join(strings.Fields(text), " "))
	if len(line) > maxLine {
		return string(line[:maxLine-1]) + "…"
	}
	return string(line)
}
