package control

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// A step with a retry policy journals attempt N as "id/N", after a sleep named "id/N/backoff".
var (
	attemptID = regexp.MustCompile(`^(.+)/(\d+)$`)
	backoffID = regexp.MustCompile(`^(.+)/(\d+)/backoff$`)
)

// stepError is a journaled error.
type stepError struct {
	Message, Type string
	Causes        []stepError
}

// permanent reports whether the error was marked with workflow.Fail.
func (e stepError) permanent() bool {
	return strings.HasSuffix(e.Type, "/pkg/workflow.failure") || slices.ContainsFunc(e.Causes, stepError.permanent)
}

// beginLocal is begin for a local step. All its attempts share one row.
func (b *stepBuilder) beginLocal(e store.JournalEntry, start time.Time) *step {
	attempt := 1
	if m := attemptID.FindStringSubmatch(string(e.StepID)); m != nil {
		if first := b.byID[protocol.StepID(m[1])]; first != nil && first.retried {
			e.StepID = first.StepID
			attempt, _ = strconv.Atoi(m[2]) // digits
		}
	}
	st := b.begin(e, "do", start)
	st.Attempts = attempt
	return st
}

// addBackoff reports whether a sleep is the pause of a retry policy, and marks the steps that
// run again after it: one step, or items of a Map.
func (b *stepBuilder) addBackoff(id protocol.StepID, until time.Time) (found bool) {
	m := backoffID.FindStringSubmatch(string(id))
	if m == nil {
		return false
	}
	for _, st := range b.retryable {
		if strings.HasPrefix(string(st.StepID)+".", m[1]+".") && st.Status == store.StepFailed {
			st.retryAt(until)
			st.retried, found = true, true
		}
	}
	b.retryable = nil
	return found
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
