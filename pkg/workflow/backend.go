package workflow

import (
	"context"
	"encoding/json"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Backend is what a handle needs of the worker that executes the run. Every
// method may answer with a *[Stopped]: the execution is over for this worker,
// and the handle answers every later call with the same error.
type Backend interface {
	// Ready returns when a step may start: at once while the lease is trusted,
	// after the next confirmed renewal otherwise, and with a *Stopped when the
	// execution is over or the worker hands its runs back.
	Ready(ctx context.Context) error
	// Commit makes one protected write. It is offered to the database even if
	// ctx has ended: a finished step's result is never thrown away unasked.
	Commit(ctx context.Context, rec Record) error
	// Wait returns the named operations of this run once all are final, in any
	// order. Wait and Pause end at the deadline of ctx, even if they park the run.
	Wait(ctx context.Context, ids []protocol.OperationID) ([]Operation, error)
	// Pause returns after d; a long pause parks the run instead.
	Pause(ctx context.Context, d time.Duration) error
	// Compensated returns, of a run that compensates another one, the operations
	// that its input names, as they are now; of any other run, none.
	Compensated(ctx context.Context) ([]Operation, error)
}

// RecordKind says what a [Record] is.
type RecordKind int

// The kinds of record.
const (
	RecordStep RecordKind = iota + 1
	RecordPlan
	RecordCheckpoint
)

// Record is one protected write of a workflow. Payload is JSON that jsonb can
// hold.
type Record struct {
	Kind    RecordKind
	Step    protocol.StepID // step and plan
	Payload json.RawMessage
	Intents []Intent // plan
	// Note marks a step record that is no progress, such as a handled error. Only workers of
	// journal format 2 can replay it.
	Note bool
	// Repeated marks a checkpoint that an earlier execution wrote too. It is no progress.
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
	// Sealed says which of its values are encrypted in Body; nil: none.
	Sealed *protocol.Sealing
	// Compensate is nil if nothing undoes it.
	Compensate *Undo
}

// Seal encrypts what the data policy of a tool hides in a request, which belongs
// to an operation or, as a template with references, to what undoes it. as is how
// the same request was sealed when it was registered, which then decides; nil: it
// was not registered yet. It answers how it has sealed it; nil: not at all.
type Seal func(tool, document, tenant string, request json.RawMessage, as *protocol.Sealing, template bool) (
	json.RawMessage, *protocol.Sealing, error)

// State is what a handle starts from: all of it was read under the run's lease.
type State struct {
	RunID      protocol.RunID
	TaskID     protocol.TaskID
	Tenant     string
	Attempt    int
	Input      json.RawMessage
	Checkpoint json.RawMessage
	// Now is the database's clock when the state was read. Durable sleeps are
	// measured against it, never against this machine's clock.
	Now time.Time
	// Age is how old the run was then.
	Age time.Duration
	// Journal has the steps of the runs that this one resumes, oldest first,
	// then its own.
	Journal []Entry
	// Operations are those of the same runs.
	Operations []Operation
	// Seal is nil where nothing is encrypted.
	Seal Seal
	// Checkpoints are all checkpoints of this run that were not repeated, oldest first.
	Checkpoints []CheckpointEntry
	// Allowed is the mismatch that an operator has let the run continue past, if any.
	Allowed protocol.Mismatch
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

// Operation is what the ledger says about one operation.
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
	// Amended is the effect version that took this one's place before it was
	// sent; 0 if none did.
	Amended protocol.EffectVersion
	// CreatedAt equals that of the entry that registered the operation.
	CreatedAt time.Time
	// Reason says why the tool or an operator refused the operation.
	Reason string
}
