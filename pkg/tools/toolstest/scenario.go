package toolstest

import (
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
)

// scenario is a situation and its allowed final states. The states are listed by tool class and are not derived from
// tools.Converge, so that the kit can also detect errors in Converge.
type scenario struct {
	name, title string
	// fault is armed before the first call; "" for none.
	fault Fault
	lasts func(tools.Capabilities) time.Duration
	// applies is nil if the scenario applies to every tool. unless explains why it does not apply.
	applies func(tools.Capabilities) bool
	unless  string
	allowed func(tools.Capabilities) []Final

	used  bool // the operation's key was used for another request before
	late  bool // reconciliation starts after the key has expired
	ended bool // the send deadline passes before the adapter is called
	lost  bool // the ledger loses its rows, and the effects are listed
}

// throttleDelay is the delay that a throttling remote requests.
const throttleDelay = 7 * time.Second

func scenarios() []scenario {
	delay := func(tools.Capabilities) time.Duration { return throttleDelay }
	// The latest time at which a tool can act within its declared max_request.
	slowest := func(c tools.Capabilities) time.Duration { return c.MaxRequest() - time.Millisecond }
	return []scenario{
		{name: "no_fault", title: "no fault", allowed: always(Succeeded)},
		{name: "deadline_over", title: "the right to send is over", ended: true, allowed: nothingHappened},
		{name: string(DropAfterCommit), title: "effect, then the connection is dropped", fault: DropAfterCommit, allowed: answerLost},
		{name: string(CloseBeforeReading), title: "connection closed before the request was read", fault: CloseBeforeReading, allowed: unheard},
		{name: string(CachedError), title: "effect, then 500, which is stored under the key", fault: CachedError, allowed: errorStored},
		{name: string(InProgress), title: "in progress, done later", fault: InProgress, lasts: slowest, allowed: accepted},
		{name: string(SlowCommit), title: "effect after the caller gave up", fault: SlowCommit, lasts: slowest, allowed: answerLost},
		{
			name: string(LaggingQuery), title: "answer lost, and queries lag behind", fault: LaggingQuery,
			lasts:   func(c tools.Capabilities) time.Duration { return c.Settle() },
			applies: func(c tools.Capabilities) bool { return c.Query }, unless: "it cannot be asked", allowed: answerLost,
		},
		{name: "parameter_mismatch", title: "the key was used for another request", used: true, applies: identified, unless: "it knows no key", allowed: mismatched},
		{
			name: string(ForeignOwner), title: "the name belongs to somebody else", fault: ForeignOwner,
			applies: func(c tools.Capabilities) bool { return c.Class == tools.ClassDeterministicID },
			unless:  "its effects have no names that we choose",
			allowed: always(Person, Failed),
		},
		{name: string(Redirect), title: "a redirect", fault: Redirect, allowed: nothingHappened},
		{name: string(ThrottleSeconds), title: "throttled, delay in seconds", fault: ThrottleSeconds, lasts: delay, allowed: nothingHappened},
		{name: string(ThrottleDate), title: "throttled, delay as a date", fault: ThrottleDate, lasts: delay, allowed: nothingHappened},
		{name: string(TruncatedAnswer), title: "effect, then half an answer", fault: TruncatedAnswer, allowed: answerLost},
		{
			name: "retention_over", title: "answer lost, and the key is forgotten before anybody looks",
			fault: DropAfterCommit, late: true,
			applies: func(c tools.Capabilities) bool { return c.Class == tools.ClassIdempotencyKey && !c.ReadOnly },
			unless:  "it knows no key that could be forgotten",
			allowed: func(c tools.Capabilities) []Final {
				if c.Query {
					return []Final{Succeeded}
				}
				return []Final{Person}
			},
		},
		{
			name: "ledger_lost", title: "answer lost, and the ledger's rows too: is the effect on the remote's list?",
			fault: DropAfterCommit, lost: true, unless: "it cannot list what it did", allowed: always(Listed),
		},
	}
}

func always(ends ...Final) func(tools.Capabilities) []Final {
	return func(tools.Capabilities) []Final { return ends }
}

// identified reports whether the remote identifies operations by a key or name that the caller
// chooses.
func identified(c tools.Capabilities) bool {
	return c.Class == tools.ClassIdempotencyKey || c.Class == tools.ClassDeterministicID
}

// repeats reports whether a resend is safe and allowed.
func repeats(c tools.Capabilities) bool {
	switch c.Class {
	case tools.ClassIdempotencyKey:
		return c.RetentionMS > 0 || c.ReadOnly
	case tools.ClassDeterministicID:
		return true
	case tools.ClassOperationQuery, tools.ClassNone:
	}
	return c.ReadOnly || c.Repeatable
}

// answerLost returns the allowed states when the effect exists or will, and the response was lost.
func answerLost(c tools.Capabilities) []Final {
	if c.Query || repeats(c) {
		return []Final{Succeeded}
	}
	return []Final{Person}
}

// accepted returns the allowed states when the response announced the effect.
func accepted(c tools.Capabilities) []Final {
	if c.Polls {
		return []Final{Succeeded}
	}
	return answerLost(c)
}

// unheard returns the allowed states when there is neither an effect nor a response.
func unheard(c tools.Capabilities) []Final {
	switch {
	case repeats(c):
		return []Final{Succeeded}
	case c.AbsenceIsProof:
		return []Final{Failed}
	}
	return []Final{Person}
}

// nothingHappened returns the allowed states when there is no effect and the adapter could know
// that. It may also report unknown.
func nothingHappened(c tools.Capabilities) []Final {
	ends := []Final{Succeeded}
	for _, e := range unheard(c) {
		if e != Succeeded {
			ends = append(ends, e)
		}
	}
	return ends
}

// errorStored returns the allowed states when the effect exists but the call returned an error. A
// resend returns the same error if the remote stores errors.
func errorStored(c tools.Capabilities) []Final {
	switch {
	case c.Query:
		return []Final{Succeeded}
	case repeats(c):
		return []Final{Succeeded, Person}
	}
	return []Final{Person}
}

// mismatched returns the allowed states when the key was used for another request. Success is
// allowed only if the remote does not compare requests, and so replays the other one's response.
func mismatched(c tools.Capabilities) []Final {
	if c.RejectsMismatch || c.Class == tools.ClassDeterministicID {
		return []Final{Person, Failed}
	}
	return []Final{Succeeded, Person, Failed}
}
