package control

import (
	"fmt"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// stepError is a journaled error.
type stepError struct {
	Message, Type string
	Causes        []stepError
}

// stepSleep is a journaled sleep. Backoff is nil in older journals.
type stepSleep struct {
	MS      int64
	Backoff *bool
	Retry   stepRetry
}

// stepRetry names what a retry policy runs again after a sleep: one step, or items of a Map.
type stepRetry struct {
	Steps   []protocol.StepID
	Attempt int
}

// stepAttempt is an attempt of a local step.
type stepAttempt struct {
	step   protocol.StepID
	number int
}

// beginLocal is begin for a local step. All its attempts share one row.
func (b *stepBuilder) beginLocal(e store.JournalEntry, start time.Time) *step {
	attempt, retried := b.retries[e.StepID]
	if retried {
		e.StepID = attempt.step
	}
	st := b.begin(e, "do", start)
	st.Attempts = max(attempt.number, 1)
	return st
}

// addBackoff reports whether a sleep is the pause of a retry policy, and marks the steps that run again after it.
func (b *stepBuilder) addBackoff(id protocol.StepID, sleep stepSleep, until time.Time) (found bool) {
	retry := sleep.Retry
	if sleep.Backoff == nil {
		retry = inferRetry(id, b.failed)
	}
	b.failed = nil
	for _, id := range retry.Steps {
		if st := b.byID[id]; st != nil && st.Status == store.StepFailed {
			st.retryAt(until)
			// See workflow.Step for the id of an attempt.
			b.retries[protocol.StepID(fmt.Sprintf("%s/%d", id, retry.Attempt))] = stepAttempt{id, retry.Attempt}
			found = true
		}
	}
	return found
}

// addLastAttempts ends the retried steps whose error has failed the run. Such an error has no entry of its own.
func (b *stepBuilder) addLastAttempts(e store.JournalEntry, failed []protocol.StepID) {
	for _, id := range failed {
		if attempt, retried := b.retries[id]; retried {
			st := b.byID[attempt.step]
			st.Attempts = attempt.number
			st.end(store.StepFailed, e.CreatedAt)
		}
	}
}

// addAttempt records an error that the workflow returned. The journal does not name its step.
func (b *stepBuilder) addAttempt(e store.JournalEntry, message string) {
	if e.RunID != b.run.RunID {
		return
	}
	if b.attempt == nil {
		b.attempt = b.begin(e, "attempt", b.estimateStart(e))
	}
	b.attempt.Attempts++
	b.attempt.Error = message
	b.attempt.end(store.StepFailed, e.CreatedAt)
}

func (st *step) retryAt(at time.Time) {
	st.Status, st.FinishedAt, st.NextRetryAt = store.StepRetrying, time.Time{}, at
}
