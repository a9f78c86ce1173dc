package verdict

import (
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
)

// Accepted returns the outcome for a Go or Python function that reports that its service is still working on the
// request. The outcome is in progress if the tool has a query. Otherwise it is unknown, because nothing could learn how
// the work ends.
func Accepted(remoteID string, retryAfter time.Duration, hasQuery bool) tools.Outcome {
	o := tools.Outcome{Kind: tools.InProgress, Accepted: true, RemoteID: remoteID, RetryAfter: retryAfter, Detail: "accepted and in progress"}
	if !hasQuery {
		o.Kind = tools.Unknown
		o.Detail += ", but the tool has no query to poll"
	}
	o.OwnDetail = o.Detail
	return o
}

// MarkJob marks o as accepted if it reports a job that a resend could repeat. It is for adapters that infer a job from a
// response. Their tool's absence_is_proof promises that a query finds the job, so it stays in force.
func MarkJob(o *tools.Outcome, c tools.Capabilities) {
	if o.Kind == tools.InProgress && c.Class == tools.ClassDeterministicID && !c.AbsenceIsProof {
		o.Accepted = true
	}
}
