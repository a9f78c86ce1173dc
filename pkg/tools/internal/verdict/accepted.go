package verdict

import (
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
)

// Accepted returns the outcome of a Go or Python function which says that its service is still working on the request.
// Without a query, nothing could learn how that work ends, so the outcome is unknown.
func Accepted(remoteID string, retryAfter time.Duration, hasQuery bool) tools.Outcome {
	o := tools.Outcome{Kind: tools.InProgress, Accepted: true, RemoteID: remoteID, RetryAfter: retryAfter, Detail: "accepted and in progress"}
	if !hasQuery {
		o.Kind = tools.Unknown
		o.Detail += ", but the tool has no query to poll"
	}
	o.OwnDetail = o.Detail
	return o
}
