package console

import (
	"fmt"
	"slices"
	"time"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/vocab"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

// cardPage shows an operation and its available decisions.
type cardPage struct {
	frame

	Operation store.OperationView
	Run       store.RunView
	Events    []event
	Asked     *event  // the latest query
	Queries   []event // earlier queries, newest first
	Last      *event  // the latest event about sending
	Choices   []verdict
	Desk      store.Desk
	Promises  tools.Capabilities
	// Others counts the tool's other unknown operations.
	Others int64
	// Effect is the operation's one-sentence summary, or empty.
	Effect string
	// Due is the review deadline, if the operation waits for an operator.
	Due due
	// Lookup links to the effect at the provider, and Trace to the run's trace. Either may be
	// empty.
	Lookup, Trace string
	// Sender is the owner of the last claim under which it was sent.
	Sender string
	// Conversation shows why an agent made the call. It is nil unless the operation awaits a decision.
	Conversation *transcript
	// Undo is set if a compensation has stopped at this operation.
	Undo *store.EffectView
	// Preview is empty once the operation has been sent.
	Preview control.Preview
	// AskedBy names who submitted the task. It is shown while the operation awaits approval.
	AskedBy string
	// NeedsResult makes the result of "Mark succeeded" a required field.
	NeedsResult bool
	// Advice says how to avoid the operation's review in future, if a setting would.
	Advice map[protocol.OperationID]string
	// Running says how long the present attempt has run, or is empty.
	Running string
}

// Repeatable reports whether the page offers to allow a repeat. It does for a succeeded operation with once_within,
// unless a repeat is already allowed. It also does for an operation that was stopped as a repeat, because the original
// may be archived, and an archived operation's page does not know of once_within.
func (p cardPage) Repeatable() bool {
	o := p.Operation
	return o.Repeats != "" && o.Hold == "" || p.Promises.OnceWithinMS > 0 && o.Status == protocol.OperationSucceeded && !o.RepeatAllowed
}

// event is an operation journal entry with its display text.
type event struct {
	store.OperationEvent

	What, More, Tone string
}

// verdict is a tools.Choice with its display text.
type verdict struct {
	tools.Choice

	Title string
	Means string
	// Confirm requires the operator to type the last four characters of the ID.
	Confirm bool
	Command string
}

func (c *Console) operation(q *request) error {
	id := protocol.OperationID(q.PathValue("id"))
	ctx := q.Context()
	o, err := c.Control.GetOperation(ctx, id)
	if err != nil {
		return err
	}
	events, err := c.Control.OperationEvents(ctx, id)
	if err != nil {
		return err
	}
	p := cardPage{frame: q.frame(operationName(id)+" · "+o.Tool, "operations")}
	p.Operation, p.Events = o, eventsOf(o, events)
	tool := c.toolOf(o.Tool)
	p.Lookup = tool.Card.Lookup(subject(o))
	if c.Trace != nil {
		p.Trace = c.Trace(o.RunID)
	}
	for _, ev := range p.Events {
		switch ev.Kind {
		case vocab.OperationClaim, vocab.OperationResend:
			p.Sender = ev.Owner
		case vocab.OperationQuery:
			p.Queries = append(p.Queries, ev)
		case vocab.OperationResult, vocab.OperationExpire, vocab.OperationEvidence, vocab.OperationResolve:
			p.Last = &ev
			if ev.Kind == vocab.OperationResolve && ev.Basis != "" {
				p.Queries = append(p.Queries, ev)
			}
		}
	}
	if n := len(p.Queries); n > 0 {
		p.Asked = &p.Queries[n-1]
		p.Queries = p.Queries[:n-1]
		slices.Reverse(p.Queries)
	}
	if o.ArchivedAt == nil {
		review, err := c.Control.Review(ctx, id)
		if err != nil {
			return err
		}
		p.Desk, p.Promises = review.Facts, review.Capabilities
		p.NeedsResult = review.NeedsResult
		if r := review.Running; r != nil && o.Resumable == nil {
			p.Running = "running for " + span(r.Elapsed) + "; its sender waits at most " + span(r.Limit)
		}
		if o.Resumable != nil && o.Resumable.InProgress {
			// It needs no decision.
			review.Choices = slices.DeleteFunc(review.Choices, func(ch tools.Choice) bool { return ch.Decision != tools.DecideStop })
		}
		for _, ch := range review.Choices {
			p.Choices = append(p.Choices, verdictOf(ch, o))
		}
		if o.Attention != "" && o.Status == protocol.OperationUnknown && o.SettledAt == nil || p.Desk.NeedsApproval {
			p.Due = tool.due(waitsSince(o))
		}
	}
	if err := c.addRun(q, &p); err != nil {
		return err
	}
	if p.Undo, err = c.undoOf(q, o); err != nil {
		return err
	}
	if p.Preview, err = c.Control.PreviewOperation(ctx, o); err != nil {
		return err
	}
	askers, err := c.Control.AskedBy(ctx, []protocol.TaskID{o.TaskID})
	if err != nil {
		return err
	}
	p.AskedBy = askers[o.TaskID]
	if p.Advice, err = c.Control.ReviewAdvice(ctx, id); err != nil {
		return err
	}
	p.Effect = tool.effect(o, p.Promises)
	if n := c.samples.now(q.Context()).ByTool[o.Tool].Unknown; n > 0 && o.Status == protocol.OperationUnknown {
		p.Others = n - 1
		if o.Resumable != nil && o.Resumable.InProgress { // it is not among the counted ones
			p.Others = n
		}
	}
	return q.showNamed("operation", p, o.TaskID)
}

// addRun adds the operation's run to its page. If the operator has a decision to make, it also adds the agent's turns
// that preceded the call.
func (c *Console) addRun(q *request, p *cardPage) error {
	o := p.Operation
	task, err := c.Control.GetTask(q.Context(), o.TaskID)
	if err != nil {
		return err
	}
	// The page shows only the status of an ended run. Reading a failed one would check every effect of its family.
	if task.ActiveRunID == o.RunID && task.Status.Terminal() && len(p.Choices) == 0 {
		p.Run.Status = task.Status
		return nil
	}
	if p.Run, err = c.Control.GetRun(q.Context(), o.RunID); err != nil || len(p.Choices) == 0 {
		return err
	}
	steps, err := c.Control.StepsBeforeCall(q.Context(), p.Run, o.StepID)
	p.Conversation = newTranscript(p.Run, steps)
	return err
}

func (c *Console) undoOf(q *request, o store.OperationView) (*store.EffectView, error) {
	if o.Status != protocol.OperationSucceeded {
		return nil, nil
	}
	// The effects of a large family are expensive to read.
	failed, err := c.Control.ListOperations(q.Context(), store.OperationFilter{RunID: o.RunID, UndoFailed: true}, store.Page{Limit: 1})
	if len(failed) == 0 {
		return nil, err
	}
	family, err := c.Control.TaskEffects(q.Context(), o.TaskID)
	for _, e := range family.Effects {
		if e.OperationID == o.OperationID && e.State == "undo_failed" {
			return &e, nil
		}
	}
	return nil, err
}

// eventsOf adds display text to an operation's journal entries.
func eventsOf(o store.OperationView, list []store.OperationEvent) []event {
	out := make([]event, 0, len(list))
	for _, e := range list {
		ev := event{e, eventWord(e.Kind), eventMore(e), "calm"}
		if e.To != "" && e.To != e.From {
			ev.Tone = tone(eventStatus(o, e))
		}
		out = append(out, ev)
	}
	return out
}

func verdictOf(ch tools.Choice, o store.OperationView) verdict {
	v := verdict{Choice: ch}
	id := shellQuote(o.OperationID)
	seen := fmt.Sprintf(" --revision %d --reason …", o.Revision)
	switch ch.Decision {
	case tools.DecideHappened:
		v.Title, v.Means = "Mark succeeded", "The effect happened. The run receives your result, or null if you give none. This is final."
		v.Command = "leasehold operation resolve " + id + " --happened --remote-id … --result …" + seen
	case tools.DecideDidNotHappen:
		v.Title, v.Means, v.Confirm = "Mark failed", "The effect did not happen and never will. The run receives an error. This is final.", true
		v.Command = "leasehold operation resolve " + id + " --did-not-happen" + seen
	case tools.DecideQuery:
		v.Title, v.Means = "Query now", "Skip the reconciler's backoff."
		v.Command = "leasehold operation query " + id + " --reason …"
	case tools.DecideResend:
		v.Title, v.Means, v.Confirm = "Resend", "Send once more with the same id, after earlier attempts have timed out. A tool that supports queries is queried first.", true
		v.Command = "leasehold operation resend " + id + seen
		if ch.AcceptDuplicate {
			v.Command = "leasehold operation resend " + id + " --accept-duplicate" + seen
		}
	case tools.DecideStop:
		v.Title, v.Means = "Stop", "End the call's function, and keep its work. A resend goes on from its progress."
		v.Command = "leasehold operation stop " + id + " --reason …"
	case tools.DecideSettle:
		v.Title, v.Means = "Mark compensated", "Another operation or a manual action undid any effect."
		v.Command = "leasehold operation settle " + id + " --external …" + seen
	case tools.DecideApprove:
		v.Title, v.Means = "Approve", "Allow this request to be sent once."
		if control.AwaitsOnlyRecovery(o) && o.ApprovedUntil == nil {
			v.Title = "It did not happen: send it"
		} else if o.Hold == vocab.HoldFailover {
			v.Why = "it is not sent before the recovery has released it too"
		}
		v.Command = "leasehold operation approve " + id + " --digest " + o.Digest + " --reason …"
	case tools.DecideDeny:
		v.Title, v.Means = "Deny", "This is final."
		v.Command = "leasehold operation deny " + id + " --digest " + o.Digest + " --reason …"
	case tools.DecideAmend:
		v.Title, v.Means = "Amend request", "Use the CLI to replace the request."
		v.Command = "leasehold operation amend " + id + " --digest " + o.Digest + " --request FILE --reason …"
	case tools.DecideAcknowledge:
		v.Title, v.Means = "Acknowledge", "Record your review. Make any correction at the remote service yourself."
		v.Command = "leasehold operation acknowledge " + id + " --reason …"
	}
	return v
}

// Soon formats the time until the decision is allowed, or returns "" if it is allowed now.
func (v verdict) Soon() string {
	if v.NotBefore <= 0 {
		return ""
	}
	return span(v.NotBefore.Round(time.Second))
}
