package causes

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/text/textfmt"
	"github.com/leasehold/leasehold/internal/vocab"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

const (
	// patience is how long work may wait for a worker or a dispatcher without a known reason before it
	// counts as stuck.
	patience = time.Minute
	// probeTime is how long a tool still counts as down after its pause has ended, while a probe tests it.
	// It must match the interval in migrations/functions/views/facts_parts.sql.
	probeTime = 5 * time.Second
	// A local step that lasts longStep, and a remote job that lasts longJob, count as making no progress. So does a resumable
	// call whose progress stands still for longJob.
	longStep = 5 * time.Minute
	longJob  = 30 * time.Minute
)

// Diagnosis works out causes from facts that have been masked.
type Diagnosis struct {
	workers store.LiveWorkers
	// children maps a run to the runs that it waits for.
	children   map[protocol.RunID][]dbquery.RunFacts
	hideShared bool
}

// NewDiagnosis returns the diagnosis of the runs of one query. hideShared leaves out what may concern other tenants.
func NewDiagnosis(facts []dbquery.RunFacts, workers store.LiveWorkers, hideShared bool) Diagnosis {
	d := Diagnosis{workers: workers, children: map[protocol.RunID][]dbquery.RunFacts{}, hideShared: hideShared}
	for _, f := range facts {
		if f.AwaitedBy != nil {
			d.children[*f.AwaitedBy] = append(d.children[*f.AwaitedBy], f)
		}
	}
	return d
}

// CauseOf returns the most urgent cause of a run, or nil if it is not stuck.
func (d Diagnosis) CauseOf(f dbquery.RunFacts) *store.Cause {
	if f.Status.Terminal() {
		return nil
	}
	causes := []*store.Cause{d.parkCause(f), recoveryCause(f), crashCause(f), d.queueCause(f), d.retryCause(f), progressCause(f), d.childCause(f), scheduleCause(f)}
	for _, o := range f.Operations {
		if c := operationCause(f, o); c != nil {
			c.OperationID = o.OperationID
			c.Summary = undoPrefix(f, o.OperationID) + c.Summary
			if source, ok := holdingRule(o, c.Kind); ok {
				d.nameRule(c, source)
			}
			causes = append(causes, c)
		}
	}
	return mostUrgent(causes)
}

func mostUrgent(causes []*store.Cause) *store.Cause {
	causes = slices.DeleteFunc(causes, func(c *store.Cause) bool { return c == nil })
	if len(causes) == 0 {
		return nil
	}
	kinds := Kinds()
	return slices.MinFunc(causes, func(a, b *store.Cause) int {
		return cmp.Or(slices.Index(kinds, a.Kind)-slices.Index(kinds, b.Kind), a.Since.Compare(b.Since))
	})
}

func newCause(kind store.CauseKind, since time.Time, summary, advice string) *store.Cause {
	return &store.Cause{Kind: kind, Since: since, Summary: OneLine(summary), Advice: advice}
}

// parkCause covers the reasons that a worker records when it parks a run.
func (d Diagnosis) parkCause(f dbquery.RunFacts) *store.Cause {
	switch {
	case f.FailedUndo != "":
		c := newCause(store.CauseReview, f.Since, "waits for an undo that has failed", "Retry the undo's task, or settle the operation.")
		c.OperationID = f.FailedUndo
		return c
	case f.Question != nil && f.Recovery != nil:
		return newCause(store.CauseQuestion, f.Since, "needs an answer, which a restore or failover may have lost: "+f.Question.Text,
			"If it was answered in the lost period, give the same answer. "+vocab.SeeQuestions)
	case f.Question != nil:
		return newCause(store.CauseQuestion, f.Since, "needs an answer: "+f.Question.Text, "Answer the question.")
	case f.Blocked != nil:
		return blockedCause(f)
	case f.UndoFound:
		return newCause(store.CauseReview, f.Since, "has reached its end, but was undone in the lost period",
			"Cancel it, so that its undos are recorded and finished. "+vocab.SeeQuestions)
	case f.DeferredSuccess && f.Gate != "open":
		return newCause(store.CausePaused, f.Since, "succeeds once the inputs of the lost period are confirmed",
			"Cancel it again only if it was cancelled in the lost period. That starts its undos, so keep the effects if that cancellation did. "+vocab.SeeQuestions)
	case f.MissingField != "":
		return newCause(store.CauseNoWorker, f.Since, "no worker whose input type has field "+f.MissingField+" has taken it",
			"Finish the rollout. Once the worker that wrote the field has stopped, a worker without the field blocks the run.")
	case f.MissingApp != "":
		return newCause(store.CauseNoWorker, f.Since, f.MissingApp, "Check the app beside each worker of its queue. The run uses no attempts meanwhile.")
	case f.MissingTool != "":
		c := newCause(store.CauseNoWorker, f.Since, "no worker with tool "+f.MissingTool+" has taken it",
			"Check the name, or add the tool and its data rules to the workers' configuration.")
		if source, ok := findRule(f.Rules, "data", "intent_sealing", "input_schema"); ok {
			d.nameRule(c, source)
		}
		return c
	case f.MissingModel != "":
		if short := shortageOf(d.workers.Reports, Demand{f.Workflow, f.Queue, f.MissingModel}); short.missing != "" && !d.workers.Incomplete {
			return newCause(store.CauseNoWorker, f.Since, short.summary(), short.advice(d.hideShared))
		}
		return newCause(store.CauseNoWorker, f.Since, "no worker with model "+f.MissingModel+" has taken it", "Add the model to all workers of its queue.")
	}
	return nil
}

// suspectAttempts is how many leases a run loses before it is suspected of crashing its worker. A
// worker executes such runs one at a time: see order/suspect_run.sql.
const suspectAttempts = 2

// crashCause covers a run that keeps losing its worker.
func crashCause(f dbquery.RunFacts) *store.Cause {
	switch {
	case f.LostLeases > suspectAttempts:
		return newCause(store.CauseRetrying, f.Since, fmt.Sprintf("may be killing its worker: %d of its %d attempts ended with a lost lease", f.LostLeases, f.MaxAttempts),
			"Check the exit and memory of the worker, and of its app if it has one"+orCancel(f)+
				" After its last attempt it fails, or is blocked if failing could start an undo.")
	case f.LostLeases == suspectAttempts && !f.Executing:
		return newCause(store.CauseLimit, f.Since, "has lost its worker twice, and waits to be tried apart from other such runs", "Wait, or add workers.")
	}
	return nil
}

// progressCause covers a run that reports no error, but may never end.
func progressCause(f dbquery.RunFacts) *store.Cause {
	hung := "Check the worker" + orCancel(f) + " A timeout on the step's context ends such a wait."
	step, signal := f.RunningStep, f.OtherSignal
	switch {
	case step != nil && f.Now.Sub(step.Since) >= longStep:
		return newCause(store.CauseNoProgress, step.Since, fmt.Sprintf("step %s has been running for %s", step.StepID, age(f.Now, step.Since)), hung)
	case f.Executing && f.Now.Sub(f.UpdatedAt) >= longStep:
		return newCause(store.CauseNoProgress, f.UpdatedAt, "has finished no step for "+age(f.Now, f.UpdatedAt), hung)
	// Report an unreceived signal only if its name resembles the awaited one. A signal with an unrelated name may be
	// meant for a later wait of the workflow.
	case signal != nil && f.Now.Sub(signal.Since) >= patience && textfmt.Nearest(signal.Name, []string{signal.Awaited}) != "":
		return newCause(store.CauseNoProgress, signal.Since, fmt.Sprintf("waits for signal %s, but was sent %s", signal.Awaited, signal.Name),
			"If the name is misspelt, send the signal again.")
	case f.AncestorsHoldKey:
		return newCause(store.CauseNoProgress, f.Concurrency.Since, "needs concurrency key "+f.Concurrency.Key+", which a run that waits for it holds",
			"Give the child another key or a higher limit, and cancel this run. "+cancelUndoes)
	}
	return nil
}

// scheduleCause covers a run that has outlasted the next tick of its schedule.
func scheduleCause(f dbquery.RunFacts) *store.Cause {
	if f.HoldsScheduleSince.IsZero() || f.Now.Sub(f.HoldsScheduleSince) < patience {
		return nil
	}
	return newCause(store.CauseOverlap, f.HoldsScheduleSince, "its schedule skips or delays ticks until it ends",
		"Give the schedule a deadline or a longer interval"+orCancel(f))
}

// queueCause covers a run that waits for admission or for a worker.
func (d Diagnosis) queueCause(f dbquery.RunFacts) *store.Cause {
	if c := f.Concurrency; c != nil {
		cause := newCause(store.CauseLimit, c.Since, fmt.Sprintf("concurrency key %s is at its limit of %d", c.Key, c.Limit),
			"The run starts when an earlier run with this key has ended, and so have its writes and undos.")
		if h := f.KeyHolder; h != nil && (h.SameTenant || !d.hideShared) {
			cause.HolderRunID = &h.RunID
		}
		return cause
	}
	if f.DueAt.IsZero() || f.DueAt.After(f.Now) {
		return nil
	}
	short := shortageOf(d.workers.Reports, Demand{f.Workflow, f.Queue, f.Model})
	switch p := f.QueuePause; {
	case f.Gate == "closed": // workers may be unable to report
		return newCause(store.CausePaused, f.DueAt, "the gate is closed", "Open the gate.")
	case short.missing != "" && !d.workers.Incomplete:
		return newCause(store.CauseNoWorker, f.DueAt, short.summary(), short.advice(d.hideShared))
	case f.NeedsNewerWorker:
		return newCause(store.CauseNoWorker, f.DueAt, "the workers of queue "+f.Queue+" are too old for it", "Start a worker of the newest release.")
	case p != nil:
		return newCause(store.CausePaused, later(p.Since, f.DueAt), fmt.Sprintf("queue %s is paused by %s: %s", f.Queue, p.Actor, p.Reason), "Resume the queue.")
	case f.Now.Sub(f.DueAt) < patience:
		return nil
	case short.missing != "":
		return newCause(store.CauseNoWorker, f.DueAt, "no worker has taken it, and none reports "+short.missing,
			"Some workers do not report what they serve. Check their workflows, queues and free slots.")
	}
	return newCause(store.CauseLimit, f.DueAt, "waiting for a free worker on queue "+f.Queue, "Add workers or raise worker.slots. Large runs also wait for memory.")
}

// retryCause covers errors that the run retries by itself.
func (d Diagnosis) retryCause(f dbquery.RunFacts) *store.Cause {
	since := cmp.Or(f.FailingSince, f.Since)
	switch {
	case f.AttemptError != nil && !f.Executing:
		// If no live worker has the run's model, report that instead of the error. A worker that lacks the
		// model fails the attempt after a grace period, so the error is only a symptom.
		if short := shortageOf(d.workers.Reports, Demand{f.Workflow, f.Queue, f.Model}); short.missing == "model "+f.Model && !d.workers.Incomplete {
			return newCause(store.CauseNoWorker, f.Since, short.summary(), short.advice(d.hideShared))
		}
		attempt := fmt.Sprintf("attempt %d of %d", f.Attempts, f.MaxAttempts)
		if f.Attempts == 0 { // an attempt that made progress is not counted
			attempt = "an attempt"
		}
		return newCause(store.CauseRetrying, since, attempt+" failed: "+ErrorText(f.AttemptError),
			"Fix the cause of the error"+orCancel(f)+
				" After its last attempt it fails, or is blocked and still retried if failing could start an undo.")
	case f.ModelError != nil:
		var reply struct{ Fallback, Brief string }
		model := "model " + f.Model
		if f.Model == "" { // a Go workflow names its model in its code
			model = "the model"
		}
		summary := model + " is unavailable: "
		if json.Unmarshal(f.ModelError, &reply) == nil && reply.Fallback != "" {
			summary = model + " and its fallback " + reply.Fallback + " are unavailable: "
		}
		return newCause(store.CauseModelDown, since, summary+cmp.Or(reply.Brief, ErrorText(f.ModelError)),
			"It keeps retrying. Check the model's server"+orCancel(f))
	case f.StepError != nil && f.DueAt.After(f.Now):
		return newCause(store.CauseRetrying, since, "a step failed and is retried: "+ErrorText(f.StepError),
			"Fix the cause of the error"+orCancel(f)+" The step's retry policy decides when it gives up.")
	}
	return nil
}

// childCause passes on the most urgent cause among the descendants that a run waits for.
func (d Diagnosis) childCause(f dbquery.RunFacts) *store.Cause {
	var causes []*store.Cause
	for _, child := range d.children[f.RunID] {
		c := d.CauseOf(child)
		if c != nil && c.Kind == store.CauseLimit && slices.ContainsFunc(child.Operations, isBusy) {
			continue // a busy resource needs no operator, so it does not mark the ancestors as stuck
		}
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
