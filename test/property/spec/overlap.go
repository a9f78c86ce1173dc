package spec

import "github.com/leasehold/leasehold/pkg/tools"

// The attempts of a repeatable call overlap: a resend does not wait until the previous request can no longer act.

// safeguard is something that overlapping attempts need in order to be safe.
type safeguard uint8

const (
	// trueDeclaration is the service's own promise that overlapping attempts have the effect of one.
	trueDeclaration safeguard = iota + 1
	verdictWaits
	undoWaits
	successWaits
)

func (s *scenario) toleratesOverlap() bool { return s.Repeatable && s.lacks != trueDeclaration }

// isUpsert reports whether a second execution has no further effect, although the service does not recognise it.
func (s *scenario) isUpsert() bool { return s.toleratesOverlap() && s.mayDuplicate() }

func (s *scenario) mayDuplicate() bool {
	return s.Class != tools.ClassIdempotencyKey && s.Class != tools.ClassDeterministicID
}

// overlap is what the newest grant has journaled about the attempts before it.
type overlap struct {
	// earlierLeft ends when none of them can act, and a query sees any effect.
	earlierLeft timer
	// unansweredLeft ends when none can act that the service has not answered.
	unansweredLeft timer
}

func (s *scenario) isRepeatable(r *row) bool {
	return s.Repeatable && !r.cancelRequested() && (!s.mayDuplicate() || r.failover == noHold && !r.seenInProgress)
}

func (s *scenario) repeatsWithoutKey(r *row) bool { return s.mayDuplicate() && s.isRepeatable(r) }

func (s *scenario) earlierUntil(r *row) timer {
	if s.lacks == verdictWaits {
		return 0
	}
	return max(r.earlierLeft-s.settle, 0)
}

// resendFrom lets a repeatable call go on when its last sender has recorded an outcome, or has lost its claim.
func (s *scenario) resendFrom(r *row) timer {
	switch {
	case !s.isRepeatable(r) || r.granted == 0:
		return s.inFlightUntil(r)
	case r.newest().ended:
		return 0
	}
	return min(s.inFlightUntil(r), max(r.windowLeft-s.settle-s.maxRequest, 0))
}

// unansweredUntil is the column of attempt_windows.
func (s *scenario) unansweredUntil(r *row) timer {
	if r.granted == 0 || r.newest().answered {
		return r.unansweredLeft
	}
	return max(r.unansweredLeft, s.newestUntil(r))
}

// noteOverlap returns what a grant journals.
func (s *scenario) noteOverlap(r *row) overlap {
	if left := s.inFlightUntil(r); s.Repeatable && left > 0 {
		return overlap{earlierLeft: left + s.settle, unansweredLeft: s.unansweredUntil(r)}
	}
	return overlap{}
}

// successFrom keeps a run from going on while an attempt that it cannot know of may still write.
func (s *scenario) successFrom(r *row) timer {
	if !s.Repeatable || s.Class == tools.ClassIdempotencyKey || r.deliveredAttempts() <= 1 || s.lacks == successWaits {
		return 0
	}
	return s.unansweredUntil(r)
}

// mayOverwriteNextStep reports whether a call has succeeded, although an unanswered request without an idempotency key can still
// be executed. The run may have changed or deleted the effect by then.
func (s *scenario) mayOverwriteNextStep(c *call) bool {
	for _, f := range c.flights {
		if f.left > 0 && !f.answered && s.Repeatable && s.Class != tools.ClassIdempotencyKey && c.status == succeeded {
			return true
		}
	}
	return false
}
