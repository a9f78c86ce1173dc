package store

import (
	"encoding/json"
	"time"

	"github.com/leasehold/leasehold/internal/vocab"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// NewTask defines a task and its first run. The database generates the run's id.
type NewTask struct {
	TaskID      protocol.TaskID
	Tenant      string // "" means "default"
	Workflow    string
	Queue       string          // "" means "default"
	Input       json.RawMessage // "" means null
	Priority    int             // lower runs first; 0 is the default
	MaxAttempts int             // 0 means 10
	Deadline    time.Time       // zero means none
	AvailableAt time.Time       // zero means now
	// TraceParent is the caller's W3C traceparent, or "". The traces of the task's runs refer to
	// it.
	TraceParent string
	// Labels are not part of the definition: a task that exists keeps its own.
	Labels protocol.Labels
	// ConcurrencyKey, if set, makes the task's runs wait while ConcurrencyLimit other runs
	// with this key are in progress.
	ConcurrencyKey   string
	ConcurrencyLimit int // 0 means 1
}

// CreatedTask is the outcome for one NewTask. Existed reports that the same task already existed.
// Err is nil, or wraps ErrTaskConflict or ErrInvalid.
type CreatedTask struct {
	TaskID  protocol.TaskID
	RunID   protocol.RunID
	Existed bool
	Err     error
	// Warning is set if no live worker serves the task. The API sets it. The store does not.
	Warning string
}

// Actor is who changes something through the control plane, and why. Both go
// to the audit log; an empty Name is refused.
type Actor struct {
	Name   string
	Reason string
	// Submitter makes the store's methods for schedules treat those that Name does not own as absent. The API sets it
	// for a submitter's token. Other methods ignore it.
	Submitter bool
}

// RetryTask asks for a new run of a task whose active run is final.
type RetryTask struct {
	TaskID protocol.TaskID
	// Fresh starts with an empty journal instead of resuming from the old one. That repeats the
	// effects that were not undone. If there are any, RepeatEffects and Actor.Reason must be
	// set.
	Fresh bool
	// RepeatEffects also allows these retries, which are otherwise refused:
	//   - of a child whose parent has acted on the child's outcome, or may still do so;
	//   - of a task that the MCP endpoint created;
	//   - of a run whose code undid an effect after the failure.
	RepeatEffects bool
	Actor         Actor
	// KeepSignals moves the old run's unreceived signals to the new run.
	KeepSignals bool
	// Steps, unless nil, chooses the failed steps to repeat, by [RetryStep.StepID]. A step with [RetryStep.Unclear]
	// that is not listed keeps its recorded failure.
	Steps *[]protocol.StepID
}

// AcquireRequest asks for runs from the queue.
type AcquireRequest struct {
	// Owners are fresh owners, one for each run that may be taken.
	Owners    []protocol.Owner
	Workflows []string
	Queues    []string
	TTL       time.Duration
	// Worker is a display name, such as host and pid. It has no effect on ownership.
	Worker string
	// Missed, if set, is called for each queued run that could not be acquired. The outcome is
	// "busy" if the lease is held or the rows are locked, and "missing" if the run has ended and
	// has no lease.
	Missed func(outcome string)
	// SkipLarge leaves out the runs that a worker has released for lack of memory.
	SkipLarge bool
}

// Acquired is a run whose lease was acquired. The same call starts a pending run, at revision 1.
type Acquired struct {
	Lease    protocol.Lease
	TaskID   protocol.TaskID
	Tenant   string
	Workflow string
	Queue    string
	Status   protocol.RunStatus
	Revision protocol.Revision
	Attempt  int
	Deadline time.Time // zero if none
	TTL      time.Duration
	// Takeover reports that the previous owner's lease expired without a release.
	Takeover bool
	// SinceExpiry is how long ago that lease expired, by the database clock.
	SinceExpiry time.Duration
	// Exhausted reports that the run has used up its attempts or passed its deadline. The acquisition has already marked
	// the run as failed, so there is nothing to execute.
	Exhausted bool
	// Fresh reports that the journal holds only the run's start, and that the run resumes no other.
	Fresh bool
	// Keyed is set by [Store.AcquireRuns] if the run has a concurrency key. Call AcquireRuns again when the run has ended: that
	// call admits the next run that waits for the key.
	Keyed bool
	// LockWait is how long the call waited for row locks.
	LockWait time.Duration
	// Budget may be set by the caller to limit the responses that [Store.ReadRuns] reads.
	Budget *ResponseBudget
	// Loaded reports that [Store.ReadRuns] needs no query for the run.
	Loaded bool

	// state is the run's state if it came with the lease. Otherwise ReadRuns queries it.
	state *RunState
}

// RenewOutcome is the outcome of one lease's renewal.
type RenewOutcome struct {
	Lease protocol.Lease
	// Err is nil, or wraps ErrLeaseLost, ErrTerminal (the run has ended), ErrNotFound or ErrBusy. ErrBusy means that
	// the row was locked, so the lease was not renewed. Call [Store.ConfirmLease] for it next.
	Err error
	// LockWait is how long the renewal waited for the row.
	LockWait time.Duration
}

// WriteKind says what a protected write does.
type WriteKind string

// The kinds of protected write; each is a kind of run_journal row.
const (
	WriteStart      WriteKind = vocab.RunStart      // pending -> running
	WriteStep       WriteKind = vocab.RunStep       // a step's result
	WritePlan       WriteKind = vocab.RunPlan       // registers a step's operations; unrelated to the built-in workflow "plan"
	WriteCheckpoint WriteKind = vocab.RunCheckpoint // replaces the run's checkpoint
	WriteNote       WriteKind = vocab.RunNote       // needed for replay, but no progress
	WriteEvent      WriteKind = vocab.RunEvent      // starts a child, receives an event, or records a select or cancel
	WritePark       WriteKind = vocab.RunPark       // waits; releases the lease
	WriteRetry      WriteKind = vocab.RunRetry      // gives up this attempt; releases the lease
	WriteComplete   WriteKind = vocab.RunComplete   // running -> succeeded
	WriteFail       WriteKind = vocab.RunFail       // running -> failed
)

// RepeatedCheckpoint is the StepID of a checkpoint that a replay writes again. It does not reset
// the run's attempts.
const RepeatedCheckpoint protocol.StepID = "repeated"

// ContinueAsNew is the StepID of a completion that starts the task's next run. Its payload is
// {"continued_with": INPUT}.
const ContinueAsNew protocol.StepID = "continue-as-new"

// Write is one protected write of a run. The database accepts it only under the live lease and at
// the expected revision. An accepted write adds one row to run_journal, and one for each of
// Following.
type Write struct {
	Lease    protocol.Lease
	Expected protocol.Revision
	Call     protocol.CallID
	Kind     WriteKind
	StepID   protocol.StepID // step and plan
	// Payload is the step's result (WriteStep), the record of the registered calls (WritePlan), the checkpoint, the run's result
	// (WriteComplete) or its failure (WriteFail, WriteRetry). It must be JSON that jsonb can hold. Nil means null.
	Payload    json.RawMessage
	Operations []NewOperation // plan
	Wait       Wait           // park
	// Delay is how long a run stays unavailable after WriteRetry.
	Delay time.Duration
	// TTL is the lease's new lifetime: an accepted write renews it.
	TTL time.Duration
	// KeepExpiry leaves the lease's expiry unchanged. If the lease was just renewed, this saves one
	// row update per step.
	KeepExpiry bool
	// Following has up to 99 more journal entries, which are written in the same transaction, all or none. Only their
	// Kind, StepID, Payload and Operations are used. If Following is set, this Write and each entry must start a child,
	// receive an event, or register new tool calls. The tools must have neither intent_key nor once_within.
	Following []Write
}

// NewOperation registers one side-effect intent.
type NewOperation struct {
	ID            protocol.OperationID
	StepID        protocol.StepID
	EffectVersion protocol.EffectVersion
	Tool          string
	Digest        string
	Body          json.RawMessage
	Capabilities  json.RawMessage
	// Hold, if not empty, keeps the operation from being claimed ("approval").
	Hold string
}

// Wait is the wake-up condition of a parked run: all Operations are final, or Timeout has passed.
// At least one of the two must be set.
type Wait struct {
	Operations []protocol.OperationID
	Timeout    time.Duration // 0 means no timeout
}

// WriteResult is the outcome of one Write.
//
// Err is nil or wraps ErrLeaseLost, ErrConflict, ErrNotRunning, ErrTerminal, ErrNotFound, ErrDeadline,
// ErrIntentMismatch, ErrOpenOperations, ErrBusy, ErrInvalid, ErrOutcomeUnknown or ErrGateClosed.
type WriteResult struct {
	// Revision is the run's revision after the write, or its current revision after a refusal.
	Revision protocol.Revision
	// Ready reports that a park was unnecessary, because its condition is already met. Nothing was
	// written, and the lease is still held.
	Ready    bool
	LockWait time.Duration
	Err      error
}

// JournalEntry is one accepted write of a run.
type JournalEntry struct {
	// RunID differs from the run that was read when the entry comes from an
	// earlier run that this one resumes.
	RunID     protocol.RunID
	Revision  protocol.Revision
	Kind      string // a WriteKind, or "cancel"
	StepID    protocol.StepID
	Payload   json.RawMessage
	Owner     protocol.Owner // zero for the control plane's writes
	Epoch     protocol.Epoch
	Call      protocol.CallID
	CreatedAt time.Time
}

// RunState is the state that a worker needs to execute a run. It is read under the run's lease.
type RunState struct {
	RunID      protocol.RunID
	TaskID     protocol.TaskID
	Tenant     string
	Workflow   string
	Status     protocol.RunStatus
	Revision   protocol.Revision
	Attempt    int
	Input      json.RawMessage
	Checkpoint json.RawMessage
	// ReadAt is when it was read, by the database's clock.
	ReadAt time.Time
	// CreatedAt is when the run was created, by the same clock.
	CreatedAt time.Time
	// Journal starts with the finished steps and registered calls of the runs that this one resumes, oldest run first. This
	// run's own entries follow.
	Journal []JournalEntry
	// Operations holds the operations of the same runs, by id.
	Operations map[protocol.OperationID]Operation
	// Allowed is the mismatch that an operator let the run continue past, if any.
	Allowed protocol.Mismatch
}

// RequeueOutcome is one run whose expired lease was put back into the queue.
type RequeueOutcome struct {
	RunID       protocol.RunID
	Owner       protocol.Owner
	Epoch       protocol.Epoch
	SinceExpiry time.Duration
}

// WorkDue is the result of [Store.LookForWork].
type WorkDue struct {
	// Claims reports that an expired claim exists. Leases reports that [Store.RequeueExpired] has work, such as an expired
	// lease or a signal to deliver. Doubts reports that an unknown operation is due.
	Claims, Leases, Doubts bool
	// Silent is the age of the oldest transaction that waits for its client. It is negative if
	// there is none.
	Silent time.Duration
	// At is the database's time during the call.
	At time.Time
	// Round is when the first unknown operation is due. It is zero if none is scheduled.
	Round time.Time
	// Schedule is when the first schedule is due. It is zero if none is active.
	Schedule time.Time
	// Recovery reports that a reconciler has work after a failover or restore that lost commits. Either a lookup is due, or it
	// must check whether the holds of some tasks can be lifted.
	Recovery bool
}

// WriteOptions are the options of a single protected write.
type WriteOptions struct {
	// TTL is the lease's new lifetime.
	TTL time.Duration
	// Call identifies the write; zero means a fresh id. After ErrOutcomeUnknown, repeat the write
	// with the same id.
	Call protocol.CallID
}
