package toolstest

import "context"

// ended is an expired context whose timer has not fired, as after a system suspend between claim
// and call. Done stays open and only Err reports the deadline.
type ended struct{ context.Context }

func (ended) Err() error { return context.DeadlineExceeded }
