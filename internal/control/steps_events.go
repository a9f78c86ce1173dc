package control

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// addEvent records the start of a child, a sent or received signal, a child's result, or the end of a select.
func (b *stepBuilder) addEvent(e store.JournalEntry, p stepPayload) {
	switch {
	case p.Child != nil:
		b.addChild(e, p)
	case p.Select != nil:
		b.addSelect(e, p.Select.Winner, p.Select.Sent)
	case p.Send != nil:
		st := b.begin(e, "signal", e.CreatedAt)
		st.end(store.StepSucceeded, e.CreatedAt)
		st.Target, st.Detail, st.source = p.Send.Name, "sent to "+cmp.Or(string(p.Send.Child), "the parent"), entrySource(e)
	case p.Received == nil:
	case p.Received.Status == "":
		b.addSignal(e, p.Received.Event, p.Received.Invalid)
	case b.byID[e.StepID] != nil:
		st := b.byID[e.StepID]
		st.end(store.StepSucceeded, p.Received.At)
		st.Error, st.source = "", entrySource(e)
	}
}

// addChild shows the state of the child's latest run, until the parent journals an outcome.
func (b *stepBuilder) addChild(e store.JournalEntry, p stepPayload) {
	st, child := b.begin(e, "child", e.CreatedAt), p.ChildRun
	st.Target, st.TaskID, st.Status = p.Child.Workflow, p.Child.TaskID, store.StepRunning
	st.RunID, st.Error = child.RunID, child.Error
	switch child.Status {
	case protocol.RunPending:
		st.Status, st.Detail = store.StepWaiting, "queued"
	case protocol.RunRunning:
	case protocol.RunSucceeded, protocol.RunFailed, protocol.RunCancelled:
		st.end(store.StepStatus(child.Status), child.FinishedAt)
		st.source = dbquery.StepSource{RunID: *child.RunID, Revision: child.Revision}
	}
}

func (b *stepBuilder) addSelect(e store.JournalEntry, winner protocol.StepID, sent []protocol.StepID) {
	b.endWaits(e, store.StepCancelled, true)
	st := b.begin(e, "select", cmp.Or(b.progressAt, b.idleSince))
	st.end(store.StepSucceeded, e.CreatedAt)
	st.Detail = fmt.Sprintf("%s was first", winner)
	if len(sent) > 0 {
		st.Detail += fmt.Sprintf("; already sent and not cancelled: %v", sent)
	}
}

// signalStep starts or restarts the step that waits for the signal name, and returns it. Older journals have the
// id of a waiting step only if it asked a question, so id may be empty until the signal is received.
func (b *stepBuilder) signalStep(e store.JournalEntry, name string, id protocol.StepID) *step {
	st := b.byID[id]
	if last := b.signals[name]; st == nil && last != nil && (last.StepID == "" || id == "" && last.FinishedAt.IsZero()) {
		st, id = last, cmp.Or(id, last.StepID)
	}
	e.StepID = id
	st = b.restart(st, e, "signal", e.CreatedAt)
	st.Target, st.Status, b.signals[name], b.waiting[name] = name, store.StepWaiting, st, st
	return st
}

// addNotedWait records the start of a wait for a signal.
func (b *stepBuilder) addNotedWait(e store.JournalEntry, name string) {
	first := b.waiting[name]
	st := b.signalStep(e, name, e.StepID)
	st.noted, b.noted[name] = true, append(b.noted[name], st)
	if first != nil && first.noted {
		b.waiting[name] = first // the earlier wait gets the next signal
	}
}

// notedWait returns the step in which a parked run waits for the signal name: the oldest open wait for that signal. If no wait is
// open, it returns the latest wait if that was cancelled, as when another branch of a select has won. Otherwise it returns "".
func (b *stepBuilder) notedWait(name string) protocol.StepID {
	waits := b.noted[name]
	// Drop the ended waits. Otherwise a workflow that waits for one signal in a loop would make this scan quadratic.
	for len(waits) > 1 && waits[0].Status != store.StepWaiting {
		waits = waits[1:]
	}
	b.noted[name] = waits
	if len(waits) > 0 && (waits[0].Status == store.StepWaiting || waits[0].Status == store.StepCancelled) {
		return waits[0].StepID
	}
	return ""
}

// addWaits records the signals that a parked run waits for.
func (b *stepBuilder) addWaits(e store.JournalEntry, names []string, questions []protocol.Question) {
	for _, name := range names {
		if i := slices.IndexFunc(questions, func(q protocol.Question) bool { return q.Signal == name }); i >= 0 {
			b.signalStep(e, name, questions[i].Step).Question = &questions[i]
		} else if b.waiting[name] == nil && !strings.Contains(name, "/") { // a child or its compensation has a slash
			b.signalStep(e, name, b.notedWait(name))
		}
	}
}

func (b *stepBuilder) addSignal(e store.JournalEntry, signal protocol.Event, invalid string) {
	st := b.signalStep(e, signal.Name, e.StepID)
	if invalid != "" {
		st.Error = "a signal was not accepted: " + invalid
		return
	}
	st.end(store.StepSucceeded, e.CreatedAt)
	st.Detail, st.source, b.progressAt = "sent by "+signal.Sender, entrySource(e), e.CreatedAt
	delete(b.waiting, signal.Name)
}

// addBuffered records signals that have arrived, and that the run has not received.
func (b *stepBuilder) addBuffered(name string, count int) {
	if st := b.waiting[name]; st != nil {
		st.Detail, st.Question = "the signal has arrived", nil
		return
	}
	st := b.append(store.StepView{Kind: "signal", Target: name, Status: store.StepBuffered})
	st.Detail = fmt.Sprintf("%d sent and not received", count)
}

// endWaits ends the open waits for signals with status, because journal entry e shows that the run went on or ended. A
// wait with its own start entry (step.noted) ends only if the argument noted is set.
func (b *stepBuilder) endWaits(e store.JournalEntry, status store.StepStatus, noted bool) {
	for name, st := range b.waiting {
		if noted || !st.noted {
			st.end(status, e.CreatedAt)
			st.Detail = "not received"
			delete(b.waiting, name)
		}
	}
}

// unnamedWait returns the run's only wait for a signal if its step is not known, or else nil.
func (b *stepBuilder) unnamedWait() *step {
	for _, st := range b.waiting {
		if len(b.waiting) == 1 && st.StepID == "" {
			return st
		}
	}
	return nil
}
