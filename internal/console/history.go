package console

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/text/textfmt"
	"github.com/leasehold/leasehold/internal/vocab"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// maxMoments limits the entries of each journal on a history page.
const maxMoments = 2000

// moment is one entry of a run's timeline.
type moment struct {
	At    time.Time
	After time.Duration // since the run was created
	Kind  string        // "epoch", or the colour of the dot
	What  string
	More  string
	Tag   string // a status
	// Operation is empty for an event of the run itself.
	Operation protocol.OperationID
	Epoch     protocol.Epoch
	Evidence  json.RawMessage
}

// historyPage shows a run's lease, journal and operation events.
type historyPage struct {
	frame

	Run     store.RunView
	Moments []moment
	Cut     bool // there is more than the page shows
}

func (c *Console) history(q *request) error {
	run, err := q.run()
	if err != nil {
		return err
	}
	ctx, id := q.Context(), run.RunID
	terms, err := c.Control.LeaseTerms(ctx, id)
	if err != nil {
		return err
	}
	entries, err := c.Control.RunJournal(ctx, id, 0, maxMoments)
	if err != nil {
		return err
	}
	operations, err := c.Control.RunOperations(ctx, id)
	if err != nil {
		return err
	}
	events, err := c.Control.RunEvents(ctx, id, maxMoments)
	if err != nil {
		return err
	}
	return q.showNamed("history", historyPage{
		frame: q.frame("History of run "+short(id), "runs"), Run: run,
		Moments: timeline(run, terms, entries, operations, events), Cut: len(entries) == maxMoments || len(events) == maxMoments,
	}, run.TaskID)
}

// timeline merges a run's leases, journal entries and operation events.
func timeline(
	r store.RunView, terms []store.LeaseTerm, entries []store.JournalEntry, ops []store.OperationView, events []store.RunEvent,
) []moment {
	var list []moment
	add := func(m moment) {
		m.After = max(m.At.Sub(r.CreatedAt), 0)
		list = append(list, m)
	}
	add(moment{At: r.CreatedAt, Kind: "calm", What: "Created", More: "for queue " + r.Queue})
	for _, t := range terms {
		add(termMoment(t))
	}
	for _, j := range entries {
		add(entryMoment(j))
	}
	byID := make(map[protocol.OperationID]store.OperationView, len(ops))
	for _, o := range ops {
		byID[o.OperationID] = o
	}
	for _, e := range events {
		add(eventMoment(byID[e.OperationID], e.OperationID, e.OperationEvent))
	}
	slices.SortStableFunc(list, func(a, b moment) int { return a.At.Compare(b.At) })
	return list
}

func termMoment(t store.LeaseTerm) moment {
	m := moment{At: t.CreatedAt, Kind: "epoch", Epoch: t.Epoch, What: fmt.Sprintf("Epoch %d begins", t.Epoch), More: "owner " + t.Owner}
	if t.Worker != "" {
		m.More = "worker " + t.Worker + ", " + m.More
	}
	switch {
	case t.Kind == vocab.LeaseRaise:
		m.What = fmt.Sprintf("Epoch raised to %d", t.Epoch)
		m.More = "a failover was acknowledged, which fences all earlier owners"
	case t.PreviousOwner != "":
		m.Tag = "takeover"
		m.More += "; took over from " + t.PreviousOwner + ", whose lease expired"
	}
	return m
}

func entryMoment(j store.JournalEntry) moment {
	m := moment{At: j.CreatedAt, Kind: "calm", Epoch: j.Epoch, More: fmt.Sprintf("revision %d", j.Revision)}
	step := string(j.StepID)
	switch j.Kind {
	case vocab.RunStart:
		m.Kind, m.What = "busy", "Started"
	case vocab.RunStep:
		m.What = "Step " + step + " finished"
	case vocab.RunPlan:
		m.What = "Step " + step + " prepared operations"
	case vocab.RunCheckpoint:
		m.What = "Checkpoint"
	case vocab.RunEvent:
		m.What = "Step " + step + " recorded an event"
	case vocab.RunNote:
		m.What = strings.TrimSuffix("Recorded for replay: "+step, ": ")
	case vocab.RunPark:
		m.What, m.More = "Parked", m.More+"; it holds no worker while it waits"
	case vocab.RunRetry:
		m.Kind, m.What = "warn", "Attempt failed, retry scheduled"
	case vocab.RunComplete:
		m.Kind, m.What = "ok", "Succeeded"
	case vocab.RunFail:
		m.Kind, m.What = "bad", "Failed"
	case vocab.RunCancel:
		m.Kind, m.What, m.More = "bad", "Cancelled", m.More+"; see the audit log"
	default:
		m.What = j.Kind
	}
	return m
}

// eventWords describes each kind of operation journal entry.
var eventWords = map[string]string{
	vocab.OperationClaim:         "claimed by a dispatcher",
	vocab.OperationResult:        "result recorded",
	vocab.OperationExpire:        "claim expired without a response",
	vocab.OperationResend:        "resend started",
	vocab.OperationAskCancel:     "cancellation requested",
	vocab.OperationResolve:       "resolved by a reconciler",
	vocab.OperationDecide:        "decided by an operator",
	vocab.OperationCancel:        "cancelled before it was sent",
	vocab.OperationEvidence:      "evidence",
	vocab.OperationQuery:         "checked by a reconciler",
	vocab.OperationContradiction: "a response contradicts the final status",
	vocab.OperationHold:          "held",
	vocab.OperationApproval:      "approved by an operator",
	vocab.OperationAuthorize:     "resend authorized by an operator",
	vocab.OperationUnwant:        "cancelled by the workflow",
	vocab.OperationStop:          "stopped by an operator",
	vocab.OperationSettle:        "settled by an operator",
	vocab.OperationAssign:        "assigned",
	vocab.OperationSnooze:        "snoozed",
	vocab.OperationPropose:       "proposed; a second operator must confirm",
}

func eventMoment(o store.OperationView, id protocol.OperationID, e store.OperationEvent) moment {
	m := moment{At: e.CreatedAt, Kind: "calm", Operation: id, Evidence: e.Evidence}
	if e.To != "" && e.To != e.From {
		m.Tag, m.Kind = eventStatus(o, e), tone(eventStatus(o, e))
	}
	m.What = eventWord(e.Kind)
	if o.Tool != "" {
		m.What = o.Tool + ": " + m.What
	}
	m.More = eventMore(e)
	return m
}

// eventStatus returns the status that an event of o has led to, as people see it.
func eventStatus(o store.OperationView, e store.OperationEvent) string {
	if o.Resumable != nil && e.To == string(protocol.OperationUnknown) {
		return "interrupted"
	}
	return control.OperationStatus(store.OperationView{Status: protocol.OperationStatus(e.To), LastBasis: e.Basis})
}

func eventWord(kind string) string {
	if w, ok := eventWords[kind]; ok {
		return w
	}
	return kind
}

func eventMore(e store.OperationEvent) string {
	var parts []string
	if e.Basis != "" {
		if e.Kind != vocab.OperationDecide && e.Basis != vocab.BasisUnknown {
			parts = append(parts, word(e.Basis))
		}
		if !e.Trusted {
			parts = append(parts, "untrusted: it matches no recorded claim, or a later attempt has replaced its own")
		}
	}
	if response := textfmt.DescribeEvidence(e.Evidence); response != "" && e.Basis != vocab.BasisSucceeded {
		parts = append(parts, response)
	}
	if e.RemoteID != "" {
		parts = append(parts, "remote id "+e.RemoteID)
	}
	// An operator's action has no claim owner.
	var by struct{ Actor, Reason string }
	if e.Owner == "" && json.Unmarshal(e.Evidence, &by) == nil && by.Actor != "" {
		parts = append(parts, by.Actor+": "+by.Reason)
	}
	return strings.Join(parts, "; ")
}
