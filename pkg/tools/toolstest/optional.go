package toolstest

import "github.com/leasehold/leasehold/pkg/tools"

// The faults that are armed only if Suite.Optional lists them.
const (
	// InvalidResult: cause the effect, then report a malformed result with an error
	// code that the protocol also uses for invalid requests.
	InvalidResult Fault = "invalid_result"
	// PendingState: respond with a success status and a state that means unfinished.
	// The effect never follows.
	PendingState Fault = "pending_state"
	// FailedState: cause the effect, then respond with a success status and a state
	// that means failed.
	FailedState Fault = "failed_state"
	// UnknownState: cause no effect, and respond with a success status and a state
	// that the protocol does not define.
	UnknownState Fault = "unknown_state"
	// ThrottledResend: as DropAfterCommit, then throttle the next call. The kit first sends another operation, so that the
	// call under test reuses a connection. If a reused connection is dropped, net/http resends the request by itself.
	ThrottledResend Fault = "throttled_resend"
	// MissingRoute: cause no effect, and respond with the plain 404 of a gateway that has no route to the service.
	MissingRoute Fault = "missing_route"
	// DeclinedInBody: cause no effect, and respond with a success status and a body that reports an error.
	DeclinedInBody Fault = "declined_in_body"
)

// OptionalFaults returns the valid values of Suite.Optional. Later releases may add more.
func OptionalFaults() []Fault {
	var faults []Fault
	for _, sc := range optionalScenarios() {
		faults = append(faults, sc.fault)
	}
	return faults
}

// optionalScenarios check that an ambiguous code or state is not read as a verdict.
func optionalScenarios() []scenario {
	unconfirmed := func(c tools.Capabilities) []Final {
		// Accepted work is polled, not resent. Under a deterministic id, a job that left nothing looks like one whose record was deleted.
		if repeats(c) && (c.Polls || c.Class == tools.ClassDeterministicID && !c.AbsenceIsProof) {
			return []Final{Succeeded, Person}
		}
		return unheard(c)
	}
	list := []scenario{
		{fault: InvalidResult, title: "effect, then an error code that also means an invalid request", allowed: errorStored},
		{fault: PendingState, title: "success status with an unfinished state, and no effect", allowed: unconfirmed},
		{fault: FailedState, title: "effect, then a success status with a failed state", allowed: errorStored},
		{fault: UnknownState, title: "success status with an unrecognised state, and no effect", allowed: unconfirmed},
		{fault: ThrottledResend, title: "response lost on a reused connection, and the resend is throttled", allowed: answerLost},
		{fault: MissingRoute, title: "a gateway's 404 without JSON", allowed: nothingHappened},
		{fault: DeclinedInBody, title: "success status with an error in the body, and no effect", allowed: always(Person, Failed, Succeeded)},
	}
	for i := range list {
		list[i].name = string(list[i].fault)
		list[i].applies, list[i].unless = func(c tools.Capabilities) bool { return !c.ReadOnly }, "it is read-only"
	}
	return list
}
