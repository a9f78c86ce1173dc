package tools

import "time"

// Always is an unlimited duration in a [Legality].
const Always = time.Duration(1<<63 - 1)

// Legality summarizes the automatic recovery allowed for a request that may have
// executed, while its run is live. [Converge] stays within these limits.
type Legality struct {
	// Resend is how long after the first send a resend is allowed. Zero means never. With an idempotency key, it is the
	// key's retention minus a margin. The margin is the maximum request time or a tenth of the retention, whichever is
	// longer.
	Resend time.Duration
	// AutoFail reports whether the operation can fail without a rejection.
	AutoFail bool
	// Deadline is how long after the first send automatic recovery continues. Zero
	// means immediate manual review. See also [RoundsBeforePerson].
	Deadline time.Duration
}

// Legal returns the automatic recovery that c allows.
func Legal(c Capabilities) Legality {
	l := Legality{AutoFail: c.AbsenceIsProof}
	switch {
	case c.ReadOnly || c.Class == ClassDeterministicID:
		l.Resend = Always
	case c.Class == ClassIdempotencyKey:
		l.Resend = max(0, c.Retention()-max(c.Retention()/10, c.MaxRequest()))
	case c.Repeatable:
		l.Resend = Always
	}
	l.Deadline = l.Resend
	if c.Query {
		l.Deadline = Always // queries continue indefinitely
	}
	return l
}
