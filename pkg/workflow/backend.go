package workflow

import (
	"context"
	"encoding/json"
	"log/slog"
	"time"

	"github.com/leasehold/leasehold/internal/engine"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// Backend is the worker's side of a [Run]. Any method may return a [*Stopped],
// which the Run then returns from all later calls. Only Leasehold implements it; test workflows with package workflowtest.
type Backend interface {
	// Ready blocks until the lease is confirmed and a step may start. It returns a
	// *Stopped if the execution has ended or the worker is draining.
	Ready(ctx context.Context) error
	// Commit writes a record under the lease. It tries even if ctx has ended, so that
	// a finished step's result is not lost.
	Commit(ctx context.Context, rec Record) error
	// Await waits until w is satisfied or ctx ends, and returns the operations and events that have arrived. It checks for
	// arrivals at least once, even if ctx has already ended. Await and Pause end at the deadline of ctx, even if they park the run.
	Await(ctx context.Context, w Awaited) ([]Operation, []protocol.Event, error)
	// Pause returns after d; a long pause parks the run instead.
	Pause(ctx context.Context, d time.Duration) error
	// Compensated returns the current state of the operations that this run
	// compensates, if any.
	Compensated(ctx context.Context) ([]Operation, error)
}

// wholeBackend is a Backend with the methods that apply the safety checks. They use internal types, so Backend cannot list them.
type wholeBackend interface {
	Backend
	engine.Backend[Record, Operation]
}

// RecordKind is the type of a [Record].
type RecordKind int

// The kinds of record.
const (
	RecordStep RecordKind = iota + 1
	RecordPlan
	RecordCheckpoint
	// RecordEvent starts a child, receives an event, selects or cancels.
	RecordEvent
)

// Record is a journal write. Payload must be JSON that jsonb can store.
type Record struct {
	Kind    RecordKind
	Step    protocol.StepID // for every kind but RecordCheckpoint
	Payload json.RawMessage
	Intents []Intent // for RecordPlan: the operations to register
	// Note marks a step record that is not a result, such as a handled error. It does not count as progress, so it does
	// not reset the run's count of attempts.
	Note bool
	// Repeated marks a checkpoint that an earlier execution also wrote. It does not
	// count as progress.
	Repeated bool
}

// Intent is one operation to be registered. Body is canonical JSON.
type Intent struct {
	ID      protocol.OperationID
	Step    protocol.StepID
	Version protocol.EffectVersion
	Tool    string
	Digest  string
	Body    json.RawMessage
	Hold    string
	// Sealed describes the encrypted fields of Body, or is nil.
	Sealed *protocol.Sealing
	// Compensate is the operation's compensation, or nil.
	Compensate *Undo
	// Signature is the digest of a function tool's signature as the caller knew it, or empty.
	Signature string
}

// operation returns the ledger row of an intent that has just been registered.
func (in Intent) operation(run protocol.RunID) Operation {
	return Operation{ID: in.ID, RunID: run, Step: in.Step, Version: in.Version, Tool: in.Tool, Digest: in.Digest, Status: protocol.OperationPrepared}
}

// Seal applies a tool's data policy to a request or a compensation template. For a request that is already registered,
// the parameter "as" describes its original encryption, and overrides the policy. Seal returns the request and the
// encryption used, which is nil if there was none.
type Seal func(tool, document, tenant string, request json.RawMessage, as *protocol.Sealing, template bool) (
	json.RawMessage, *protocol.Sealing, error)

// State is the stored state from which an execution starts, read under the lease.
type State struct {
	RunID      protocol.RunID
	TaskID     protocol.TaskID
	Tenant     string
	Attempt    int
	Input      json.RawMessage
	Checkpoint json.RawMessage
	// Now is the database time of the read. Durable sleeps are measured against it.
	Now time.Time
	// Age is the run's age at Now.
	Age time.Duration
	// Journal holds the steps of the runs that this run resumes, then its own, oldest
	// first.
	Journal []Entry
	// Operations holds the operations of the same runs.
	Operations []Operation
	// Seal encrypts requests. It is nil if no tool needs encryption.
	Seal Seal
	// Checkpoints are all checkpoints of this run that were not repeated, oldest first.
	Checkpoints []CheckpointEntry
	// Allowed is the mismatch that an operator has let the run continue past, if any.
	Allowed protocol.Mismatch
	// DryRun stops the execution at the first local step that is not recorded, and fills
	// [Outcome.Unreached].
	DryRun bool
	// Awaiting has the names of the events that the run waited for when it last parked. It is empty if a journal entry follows
	// that park. Older journals lack the start of a wait, so a replay learns of such a wait from here.
	Awaiting []string
	// Logger is the basis of [Run.Logger]. It may be nil.
	Logger *slog.Logger
	// IntentKeys has the intent_key of each tool or pattern that has no once_within. "" means none.
	IntentKeys map[string]string
}

// CheckpointEntry is one journaled checkpoint.
type CheckpointEntry struct {
	Payload json.RawMessage
	// After is the number of entries of [State.Journal] that precede it.
	After int
}

// Entry is one journaled step.
type Entry struct {
	Step      protocol.StepID
	Payload   json.RawMessage
	CreatedAt time.Time      // database clock
	RunID     protocol.RunID // the run that wrote it
}

// Operation is an operation's state in the ledger.
type Operation struct {
	ID       protocol.OperationID
	RunID    protocol.RunID
	Step     protocol.StepID
	Version  protocol.EffectVersion
	Tool     string
	Digest   string
	Status   protocol.OperationStatus
	RemoteID string
	Result   json.RawMessage
	// Amended is the effect version that replaced this unsent operation, or zero.
	Amended protocol.EffectVersion
	// CreatedAt equals that of the entry that registered the operation.
	CreatedAt time.Time
	// Reason says why the tool or an operator refused the operation.
	Reason string
	// UpdatedAt is when a final operation ended, by the database clock.
	UpdatedAt time.Time
	// Repeats is the operation whose effect this one would have repeated. Result is then that operation's.
	Repeats protocol.OperationID
	// Waited reports that it was cancelled while it waited for another operation with its intent.
	Waited bool
	// AmendedRequest is the request that an operator put in this operation's place.
	AmendedRequest json.RawMessage
	// ToolError is the tool's error text, if it left the outcome unknown and an operator then decided it.
	ToolError string
	// Settled reports that the call has succeeded, and that an operator had undone its effect before that was known.
	Settled bool
	// Undecided reports that the call has failed although nobody has refused it: its attempts ran out, a query proved that it
	// had no effect, or the service has no route for a read.
	Undecided bool
	// Comparison and ChangedBy are set only with Repeats. Comparison says whether this operation has the same request
	// as the one that Repeats names. ChangedBy is a later call that has changed the same resource or may do so, if
	// there is one.
	Comparison protocol.Comparison
	ChangedBy  protocol.OperationID
}
