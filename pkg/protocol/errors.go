package protocol

import "errors"

// Protocol errors. Match them with [errors.Is].
var (
	// ErrLeaseHeld means that another owner holds the lease. Nothing was written. Try
	// again later; do not fail the run.
	ErrLeaseHeld = errors.New("lease held by another owner")

	// ErrLeaseLost means that this owner and epoch no longer hold the lease. Nothing
	// was written. Stop the execution and keep any evidence; do not renew or finish
	// the run.
	ErrLeaseLost = errors.New("lease lost")

	// ErrRenewalUnconfirmed means that a renewal failed or got no response in time. The lease may still be held. Start
	// no steps or effects, and let the lease expire. Do not fail the run.
	ErrRenewalUnconfirmed = errors.New("lease renewal unconfirmed")

	// ErrConflict means that the revision is not the expected one. Nothing was
	// written. Reread the journal; do not simply retry with the newer revision.
	ErrConflict = errors.New("state conflict")

	// ErrClaimLost means that the claim expired or the operation changed. The response
	// was stored only as evidence. Do not resend.
	ErrClaimLost = errors.New("dispatch claim lost")

	// ErrTerminal means that the run or operation is final. Nothing was written.
	// Another execution needs a new run.
	ErrTerminal = errors.New("already in a final state")

	// ErrNotRunning means that the run is still pending. Nothing was written. Start
	// the run first.
	ErrNotRunning = errors.New("run is not running")

	// ErrIntentMismatch means that the operation ID is registered with a different
	// tool or request. Nothing was written. A changed request needs a higher effect
	// version.
	ErrIntentMismatch = errors.New("operation is registered with another intent")

	// ErrOpenOperations means that this or an earlier run of the task has prepared,
	// dispatching or unknown operations. Nothing was written. Wait for them or resolve
	// them.
	ErrOpenOperations = errors.New("operations are still open")

	// ErrDeadline means that the run's deadline has passed. Nothing was written. Stop
	// and release the lease; the run then fails.
	ErrDeadline = errors.New("run deadline exceeded")

	// ErrRunLive means that the task's current run has not finished. Nothing was
	// written.
	ErrRunLive = errors.New("the task has a live run")

	// ErrTaskConflict means that the task ID exists with a different input, workflow
	// or options. Nothing was written.
	ErrTaskConflict = errors.New("task exists with a different definition")

	// ErrBusy means that a row lock was not available in time. Nothing was written.
	// Try again.
	ErrBusy = errors.New("row is locked by another transaction")

	// ErrOutcomeUnknown means that the response to a write was lost, so the write may have committed. Before anything
	// else, repeat the write with the same call ID or reread the journal. Do not fail the run.
	ErrOutcomeUnknown = errors.New("outcome of the write is unknown")

	// ErrGateClosed means that a failover or an operator closed the gate to this kind
	// of write. Nothing was written. Try again later.
	ErrGateClosed = errors.New("database gate is closed")

	// ErrNotFound means that the requested item does not exist.
	ErrNotFound = errors.New("not found")

	// ErrNotAllowed means that the protocol forbids the action, such as a resend after
	// the key expired. Nothing was written.
	ErrNotAllowed = errors.New("not allowed")

	// ErrSecondPerson means that a decision was stored as a proposal and needs a
	// second operator. Do not report it as done.
	ErrSecondPerson = errors.New("a second operator must confirm the decision")

	// ErrInvalid means that an argument is invalid. The message names the field.
	ErrInvalid = errors.New("invalid argument")
)
