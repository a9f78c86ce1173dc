package vocab

// The kinds of entry in a run's journal. A worker writes all but RunCancel; store.WriteKind describes those.
const (
	RunStart      = "start"
	RunStep       = "step"
	RunPlan       = "plan"
	RunCheckpoint = "checkpoint"
	RunNote       = "note"
	RunEvent      = "event"
	RunPark       = "park"
	RunRetry      = "retry"
	RunComplete   = "complete"
	RunFail       = "fail"
	RunCancel     = "cancel" // an operator or the run's parent has cancelled it
)

// The kinds of entry in a lease's journal.
const (
	LeaseAcquire = "acquire" // a worker has taken the lease
	LeaseRaise   = "raise"   // a failover has raised the epoch
)

// The kinds of entry in an operation's journal that raise its revision.
const (
	OperationClaim     = "claim"      // a dispatcher may send the first attempt
	OperationResult    = "result"     // that dispatcher has stored the outcome
	OperationExpire    = "expire"     // the claim has ended without an outcome
	OperationResend    = "resend"     // a reconciler may send another attempt
	OperationAskCancel = "ask_cancel" // a reconciler may ask the service to cancel its job
	OperationResolve   = "resolve"    // a reconciler has stored the final status
	OperationDecide    = "decide"     // an operator has chosen the final status
	OperationCancel    = "cancel"     // the operation has ended unsent
)

// The kinds of entry in an operation's journal that keep its revision and status.
const (
	OperationEvidence      = "evidence"      // a late response, or a callback
	OperationQuery         = "query"         // a reconciler's round or a lookup, after which the operation is still open
	OperationContradiction = "contradiction" // evidence that conflicts with the status
	OperationHold          = "hold"          // why the operation has got a hold
	OperationApproval      = "approval"      // an operator has approved or released it
	OperationAuthorize     = "authorize"     // an operator allows a resend
	OperationUnwant        = "unwant"        // the workflow has cancelled a resumable call that was sent
	OperationStop          = "stop"          // an operator has stopped a resumable call
	OperationSettle        = "settle"        // an operator has undone its effect, or given up the undo
	OperationAssign        = "assign"        // its assignee has changed
	OperationSnooze        = "snooze"        // it is hidden from the inbox for a time
	OperationPropose       = "propose"       // a decision waits for a second operator
)

// The bases: what an entry of an operation's journal says about the effect. tools.Kind describes all but BasisDecision.
const (
	BasisSucceeded   = "succeeded"
	BasisRejected    = "rejected"
	BasisNotSent     = "not_sent"
	BasisNotExecuted = "not_executed"
	BasisInProgress  = "in_progress"
	BasisKeyConflict = "key_conflict"
	BasisAbsent      = "absent"
	BasisUnknown     = "unknown"
	BasisDecision    = "decision" // an operator has said so
)
