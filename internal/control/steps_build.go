package control

import (
	"cmp"
	"encoding/json"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// step is an unmasked step without its output.
type step struct {
	store.StepView

	// source.RunID is the run that last worked on the step.
	source store.StepSource
}

// stepPayload has the members of a payload of store.StepRecords that describe a step. Package
// workflow defines those of journal entries.
type stepPayload struct {
	MS    *int64
	Sleep *struct{ MS int64 }
	Note  struct{ Error *struct{ Message string } }
	// Error is that of a failed attempt.
	Error       string
	Operation   store.OperationView
	AvailableAt time.Time `json:"available_at"`
}

// stepBuilder turns a run's records into steps.
type stepBuilder struct {
	run   protocol.RunID
	steps []*step
	byID  map[protocol.StepID]*step
	// idleSince is the latest time at which the code cannot have been in its next step.
	idleSince time.Time
	// attempt holds the failed attempts since the last progress, or is nil.
	attempt *step
	// ended is when the run finished, or zero.
	ended time.Time
}

func buildSteps(run store.RunView, records []store.JournalEntry) []*step {
	b := stepBuilder{run: run.RunID, byID: map[protocol.StepID]*step{}}
	for _, e := range records {
		b.add(e)
	}
	b.addPlanned(run)
	return b.steps
}

func (b *stepBuilder) add(e store.JournalEntry) {
	var p stepPayload
	_ = json.Unmarshal(e.Payload, &p) // a step in another format is listed without details
	switch e.Kind {
	case "step":
		b.addStep(e, p)
	case "operation":
		b.addOperation(e, p.Operation)
	case "note":
		if p.Note.Error != nil {
			b.addError(e, p.Note.Error.Message)
		}
	case "retry":
		b.addAttempt(e, p.Error)
	case "park":
		b.attempt = nil
	case "complete", "fail", "cancel":
		if b.attempt = nil; e.RunID == b.run {
			b.ended = e.CreatedAt
		}
	case "now":
		b.finish(e.CreatedAt, p.AvailableAt)
	}
	b.idleSince = later(b.idleSince, e.CreatedAt)
}

// begin returns the step of e without its earlier outcome. Within one run, it keeps its start.
func (b *stepBuilder) begin(e store.JournalEntry, kind string, start time.Time) *step {
	st := b.byID[e.StepID]
	switch {
	case st == nil || e.StepID == "":
		st = &step{StepView: store.StepView{Number: len(b.steps) + 1}}
		b.steps, b.byID[e.StepID] = append(b.steps, st), st
	case st.source.RunID == e.RunID:
		start = st.StartedAt
	}
	st.StepView = store.StepView{Number: st.Number, StepID: e.StepID, Kind: kind, StartedAt: start}
	st.source, b.attempt = store.StepSource{RunID: e.RunID}, nil
	return st
}

// estimateStart returns the start of work that ended with e and has no recorded duration.
func (b *stepBuilder) estimateStart(e store.JournalEntry) time.Time {
	start := b.idleSince
	if len(b.steps) > 0 {
		// The end of a call or a sleep writes no journal entry.
		last := b.steps[len(b.steps)-1]
		if end := cmp.Or(last.FinishedAt, last.WakeAt); end.Before(e.CreatedAt) {
			start = later(start, end)
		}
	}
	return start
}

func (b *stepBuilder) addStep(e store.JournalEntry, p stepPayload) {
	if p.Sleep != nil {
		st := b.begin(e, "sleep", e.CreatedAt)
		st.Status, st.WakeAt = store.StepWaiting, e.CreatedAt.Add(millis(p.Sleep.MS))
		return
	}
	start := b.estimateStart(e)
	if p.MS != nil {
		start = e.CreatedAt.Add(-millis(*p.MS))
	}
	st := b.begin(e, "do", start)
	st.end(store.StepSucceeded, e.CreatedAt)
	st.source.Revision = e.Revision
}

func (b *stepBuilder) addOperation(e store.JournalEntry, op store.OperationView) {
	st := b.begin(e, "call", e.CreatedAt)
	st.Target, st.Attempts, st.OperationID, st.source.OperationID = op.Tool, op.Attempts, op.OperationID, op.OperationID
	switch op.Status {
	case protocol.OperationPrepared:
		if st.Status, st.Detail = store.StepWaiting, "not sent yet"; op.Hold != "" {
			st.Detail = "held: " + op.Hold
		}
	case protocol.OperationDispatching:
		st.Status = store.StepRunning
	case protocol.OperationUnknown:
		if st.Status, st.Detail = store.StepUnknown, op.Attention; op.NextAttemptAt != nil {
			st.NextRetryAt = *op.NextAttemptAt
		}
	case protocol.OperationSucceeded:
		st.end(store.StepSucceeded, op.UpdatedAt)
	case protocol.OperationFailedFinal:
		st.end(store.StepFailed, op.UpdatedAt)
	case protocol.OperationCancelled:
		st.end(store.StepCancelled, op.UpdatedAt)
	}
}

// addError records an error that the workflow handled.
func (b *stepBuilder) addError(e store.JournalEntry, message string) {
	st := b.byID[e.StepID]
	if st == nil || st.Kind == "do" {
		st = b.begin(e, "do", b.estimateStart(e))
	}
	// A call that timed out keeps its operation's status, because it may still take effect.
	if st.Error = message; st.OperationID == "" {
		st.end(store.StepFailed, e.CreatedAt)
	}
}

// addAttempt records an error that the workflow returned. The journal does not name its step.
func (b *stepBuilder) addAttempt(e store.JournalEntry, message string) {
	if e.RunID != b.run {
		return
	}
	if b.attempt == nil {
		b.attempt = b.begin(e, "attempt", b.estimateStart(e))
	}
	b.attempt.Attempts++
	b.attempt.Error = message
	b.attempt.end(store.StepFailed, e.CreatedAt)
}

// finish settles what depends on the time and on the end of the run. availableAt is when a worker
// may take the run, or zero.
func (b *stepBuilder) finish(now, availableAt time.Time) {
	if st := b.attempt; st != nil {
		st.Status, st.FinishedAt, st.NextRetryAt = store.StepRetrying, time.Time{}, availableAt
	}
	for _, st := range b.steps {
		switch {
		case !st.FinishedAt.IsZero():
		case st.Kind == "sleep" && !st.WakeAt.After(cmp.Or(b.ended, now)):
			st.end(store.StepSucceeded, st.WakeAt)
		case !b.ended.IsZero() && st.OperationID == "":
			st.end(store.StepCancelled, b.ended)
		}
		if st.source.RunID != b.run {
			st.FromRun = &st.source.RunID
		}
		st.DurationMS = max(0, cmp.Or(st.FinishedAt, now).Sub(st.StartedAt).Milliseconds())
	}
}

// addPlanned adds the steps of a plan that the run has not reached.
func (b *stepBuilder) addPlanned(run store.RunView) {
	var plan struct {
		Steps []struct {
			ID   protocol.StepID
			Tool string
		}
	}
	if run.Workflow != "plan" || json.Unmarshal(run.Input, &plan) != nil {
		return
	}
	for _, planned := range plan.Steps {
		if b.byID[planned.ID] == nil {
			st := b.begin(store.JournalEntry{StepID: planned.ID}, "call", time.Time{})
			st.Status, st.Target = store.StepNotStarted, planned.Tool
		}
	}
}

func (st *step) end(status store.StepStatus, at time.Time) {
	st.Status, st.FinishedAt, st.WakeAt, st.NextRetryAt = status, at, time.Time{}, time.Time{}
}

func millis(n int64) time.Duration { return time.Duration(n) * time.Millisecond }

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
