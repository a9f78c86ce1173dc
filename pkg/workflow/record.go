package workflow

import (
	"encoding/json"

	"github.com/leasehold/leasehold/pkg/internal/stepctx"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// record is a step's payload in the journal. The step's kind depends on which of Do, Sleep, Calls, Note and the event
// fields is set. For tool calls, replay reads details such as compensations and encryption from here, and the
// operations themselves from the ledger.
type record struct {
	Do json.RawMessage `json:"do,omitempty"`
	// Millis is how long Do took.
	Millis int64 `json:"ms,omitempty"`
	// NoProgress marks a Do that does not reset the run's attempts. Such a step only records that a model call was lost
	// with its worker, or publishes a value again after a retry.
	NoProgress bool `json:"no_progress,omitempty"`
	// Early marks a Do that newer code has inserted before recorded calls or waits. The Do is journaled after them,
	// although it comes before them in the code. Older code, which lacks the Do, may skip it.
	Early bool `json:"early,omitempty"`
	// Ordered marks a model's reply that says in which order its calls start. A recovery reads it (recovery/release.sql).
	Ordered bool `json:"extends,omitempty"`
	// Publish is the name under which the result of a Do is published.
	Publish string `json:"publish,omitempty"`
	// Role says that a Do or a received signal is a user's message, a request to a model, or a model's reply. The
	// task's stream and other views read it. Replay ignores it.
	Role stepctx.Role `json:"role,omitempty"`
	// Model is set if the step holds a model's reply. Older entries have only this field, and no Role.
	Model bool         `json:"model,omitempty"`
	Sleep *sleepRecord `json:"sleep,omitempty"`
	Calls []callRecord `json:"calls,omitzero"` // non-nil in every RecordPlan, even if no call needs a callRecord
	Note  *note        `json:"note,omitempty"`

	// The rest are written as [RecordEvent].
	Child    *childRecord  `json:"child,omitempty"`
	Received *receipt      `json:"received,omitempty"`
	Select   *Selection    `json:"select,omitempty"`
	Cancel   *cancelRecord `json:"cancel,omitempty"`
	Send     *sendRecord   `json:"send,omitempty"`
	// Discharge names a call whose compensation must not run, or a child whose inherited ones must not.
	Discharge       protocol.StepID `json:"discharge,omitempty"`
	DischargedChild protocol.TaskID `json:"discharged_child,omitempty"`

	// Any record can have these. Shape is that of the step's result, and Shapes defines new ones.
	Shape  string              `json:"shape,omitempty"`
	Shapes map[string][]string `json:"shapes,omitempty"`

	// startsCall marks a record that registers the call of a future, if its step has no earlier operation. Such a record can
	// be buffered. The field is not stored.
	startsCall bool
}

func (rec record) adoptsChild() bool { return rec.Child != nil && rec.Child.Adopt }

// childRecord starts a child, or takes it over from the run that this one resumes.
type childRecord struct {
	TaskID   protocol.TaskID `json:"task_id"`
	Workflow string          `json:"workflow"`
	Digest   string          `json:"digest"`
	// Input is stored with the child, not in the journal.
	Input json.RawMessage `json:"input,omitempty"`
	// InputShape is the hash of the input's shape.
	InputShape string `json:"input_shape,omitempty"`
	Adopt      bool   `json:"adopt,omitempty"`
	// Resume retries an adopted child that failed or was cancelled.
	Resume bool `json:"resume,omitempty"`

	// These are the [ChildOptions].
	Queue            string `json:"queue,omitempty"`
	ConcurrencyKey   string `json:"concurrency_key,omitempty"`
	ConcurrencyLimit int    `json:"concurrency_limit,omitempty"`
	IndependentUndo  bool   `json:"independent_undo,omitempty"`
}

// receipt takes a signal or a child's result out of the mailbox. A child's failure is journaled
// like any other error.
type receipt struct {
	protocol.Event
	// Invalid says why the signal was ignored. Its step keeps waiting.
	Invalid string `json:"invalid,omitempty"`
	// Waits marks an invalid signal that later code may receive; see misfitsignal.go. Submitter then has the event's FromSubmitter.
	Waits     bool `json:"waits,omitempty"`
	Submitter bool `json:"submitter,omitempty"`
	// Again marks the receipt of such a signal, which an earlier entry has taken out of the mailbox.
	Again bool `json:"again,omitempty"`
}

// cancelRecord cancels the unsent operations of Steps, or the Child of its one step.
type cancelRecord struct {
	Steps    []protocol.StepID `json:"steps,omitempty"`
	Child    protocol.TaskID   `json:"child,omitempty"`
	TimedOut bool              `json:"timed_out,omitempty"`
	// Unwanted is a step whose call may have been sent. If that call is resumable, its function is told to end.
	Unwanted protocol.StepID `json:"unwanted,omitempty"`
	// Undo compensates a Child that has succeeded. There are no Steps then.
	Undo bool `json:"undo,omitempty"`
}

type sleepRecord struct {
	Millis int64 `json:"ms"`
	// Backoff marks a pause between two attempts. It is stored even if false, because views guess from the step id if
	// the member is missing. Replay ignores Backoff and Retry.
	Backoff bool          `json:"backoff"`
	Retry   stepctx.Retry `json:"retry,omitzero"`
}

// callRecord adds details to an operation that was registered in the same write. Most calls need none. An operation for
// which the code requested an effect version above 1 always has one. That distinguishes it from a version that an
// operator's amendment created.
type callRecord struct {
	OperationID protocol.OperationID `json:"operation_id"`
	// Sealed records how the request was encrypted, so that its digest survives changes of the data
	// policy.
	Sealed *protocol.Sealing `json:"sealed,omitempty"`
	// Compensate is the compensation that the database runs if the run fails or is cancelled.
	Compensate *Undo `json:"compensate,omitempty"`
	// Once has the database refuse to register this operation if an earlier version of the call has been sent in the meantime.
	Once bool `json:"once,omitempty"`
	// Requested is the effect version that the code asked for, if the operation has a higher one because its step was tried again.
	Requested protocol.EffectVersion `json:"requested_version,omitempty"`
	// Undoes is the step whose compensation the code runs with this operation.
	Undoes protocol.StepID `json:"undoes,omitempty"`
	// Follows is [Call.Follows].
	Follows protocol.OperationID `json:"follows,omitempty"`
	// ByModel marks a call that a model in a Python app has requested. If the tool has a bug, such a call fails instead
	// of waiting for a fix (see the SQL function read_tool_bug). The failure starts no undo, because the model reads
	// the error and the run continues.
	ByModel bool `json:"by_model,omitempty"`
}
