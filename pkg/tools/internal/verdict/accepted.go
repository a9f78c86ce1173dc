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
