package control

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// addEvent records the start of a child, a received signal or result, or the end of a select.
func (b *stepBuilder) addEvent(e store.JournalEntry, p stepPayload) {
	switch {
	case p.Child != nil:
		b.addChild(e, p)
	case p.Select != nil:
		b.addSelect(e, p.Select.Winner, p.Select.Sent)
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
		st.source = store.StepSource{RunID: *child.RunID, Revision: child.Revision}
	}
}

func (b *stepBuilder) addSelect(e store.JournalEntry, winner protocol.StepID, sent []protocol.StepID) {
	st := b.begin(e, "select", cmp.Or(b.progressAt, b.idleSince))
	st.end(store.StepSucceeded, e.CreatedAt)
	if st.Detail = fmt.Sprintf("%s was first", winner); len(sent) > 0 {
		st.Detail += fmt.Sprintf("; already sent and not cancelled: %v", sent)
	}
}

// signalStep returns the step that waits for a signal. A park names the step only if it asks a
// question, so id may be empty until the signal is received.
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

// addWaits records the signals that a parked run waits for.
func (b *stepBuilder) addWaits(e store.JournalEntry, names []string, questions []protocol.Question) {
	for _, name := range names {
		if i := slices.IndexFunc(questions, func(q protocol.Question) bool { return q.Signal == name }); i >= 0 {
			b.signalStep(e, name, questions[i].Step).Question = &questions[i]
		} else if b.waiting[name] == nil && !protocol.TaskID(name).IsChild() {
			b.signalStep(e, name, "")
		}
	}
}

func (b *stepBuilder) addSignal(e store.JournalEntry, signal protocol.Event, invalid string) {
	st := b.signalStep(e, signal.Name, e.StepID)
	if invalid != "" {
		st.Error = "a signal was ignored: " + invalid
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

// endWaits ends the waits for signals, because the run went on or ended with e.
func (b *stepBuilder) endWaits(e store.JournalEntry, status store.StepStatus) {
	for _, st := range b.waiting {
		st.end(status, e.CreatedAt)
		st.Detail = "not received"
	}
	clear(b.waiting)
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
