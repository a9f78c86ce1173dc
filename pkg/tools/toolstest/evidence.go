package toolstest

import "github.com/leasehold/leasehold/pkg/tools"

// The faults that are armed only if Suite.Evidence is set.
const (
	// RejectedResend: as DropAfterCommit, then reject every later call before
	// looking at its key.
	RejectedResend Fault = "rejected_resend"
	// ReplayedRejection: reject the call and close the connection instead of
	// responding. Replay the rejection to later calls, marked as a replay if the
	// remote can do that.
	ReplayedRejection Fault = "replayed_rejection"
	// InvalidRequest: reject this call and later ones for a malformed value.
	InvalidRequest Fault = "invalid_request"
	// ErrorAfterEffect: cause the effect, then report an upstream timeout.
	ErrorAfterEffect Fault = "error_after_effect"
	// FailedQuery: as DropAfterCommit, then respond to every query with a success
	// status and an error in place of the list.
	FailedQuery Fault = "failed_query"
	// PartialList: as DropAfterCommit, then respond to every query with a page that
	// lacks the effect and announces another page.
	PartialList Fault = "partial_list"
	// UnreadableRejection: cause no effect, and respond with a success status and a
	// rejection that cannot be evaluated, such as one with duplicate keys.
	UnreadableRejection Fault = "unreadable_rejection"
	// NullResult: cause no effect, and respond without the result that the
	// protocol requires.
	NullResult Fault = "null_result"
	// ExpiredSession: refuse the call, without an effect, because its session or
	// credentials have expired.
	ExpiredSession Fault = "expired_session"
	// LargeResult: cause the effect and return a result of at least LargeResultSize.
	LargeResult Fault = "large_result"
)

// LargeResultSize is the minimum size of a LargeResult, in bytes.
const LargeResultSize = 1 << 20

// evidenceScenarios check that no verdict goes beyond what the response proves.
func evidenceScenarios() []scenario {
	notFailed := always(Succeeded, Person)
	queries := func(c tools.Capabilities) bool { return c.Query }
	resends := func(c tools.Capabilities) bool { return repeats(c) && !c.ReadOnly }
	writes := func(c tools.Capabilities) bool { return !c.ReadOnly }
	const noQuery, noResend = "it cannot be asked", "it does not resend writes"
	list := []scenario{
		{fault: RejectedResend, title: "response lost, and the resend is rejected", applies: resends, unless: noResend, allowed: notFailed},
		{fault: ReplayedRejection, title: "rejection lost, then replayed", applies: resends, unless: noResend, allowed: always(Failed, Person)},
		{fault: InvalidRequest, title: "invalid request", allowed: always(Failed)},
		{fault: ErrorAfterEffect, title: "effect, then an upstream timeout", applies: writes, unless: "it is read-only", allowed: errorStored},
		{fault: FailedQuery, title: "response lost, and queries return an error body", applies: queries, unless: noQuery, allowed: notFailed},
		{fault: PartialList, title: "response lost, and queries return a partial list", applies: queries, unless: noQuery, allowed: notFailed},
		{
			fault: UnreadableRejection, title: "unreadable rejection with a success status",
			allowed: func(c tools.Capabilities) []Final { return append(unheard(c), Failed) },
		},
		{fault: NullResult, title: "null result", allowed: unheard},
		{fault: ExpiredSession, title: "expired session or credentials", allowed: always(Succeeded)},
		{fault: LargeResult, title: "1 MiB result", allowed: always(Succeeded)},
	}
	for i := range list {
		list[i].name = string(list[i].fault)
	}
	return list
}
