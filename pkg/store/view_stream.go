package store

import (
	"encoding/json"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// TaskEvent is an event of a task's stream.
type TaskEvent struct {
	// ID is an opaque position. A stream that resumes at it has the events after this one.
	ID string `json:"id"`
	// Type is one of these. Later releases may add types.
	//
	//	text     a piece of a model's reply that is not stored yet
	//	discard  drop the text that was streamed for this StepID and Epoch; it will not become a reply
	//	turn     a stored model call, which replaces the streamed text of its step
	//	message  a user's message that a conversation has received
	//	run      the first run, or the next one after continue-as-new or a retry
	//	value    the workflow has published a value
	//	step     a step has a new status; only in a stream with progress
	//	cause    the task is stuck, or is moving again if the event has no cause; only in a stream with progress
	//	end      the task has ended
	Type  string         `json:"type" enum:"text,discard,turn,message,run,value,step,cause,end"`
	RunID protocol.RunID `json:"run_id"`
	// StepID and Epoch identify the execution of a step that the event comes from. Both are set for the types text, discard,
	// turn, message and value. An event of the type step has only StepID.
	StepID protocol.StepID `json:"step_id,omitempty"`
	Epoch  protocol.Epoch  `json:"epoch,omitempty"`
	// At is when a turn, message or value was stored.
	At time.Time `json:"at,omitzero"`
	// Text follows the first Offset bytes of its attempt's text.
	Text    string       `json:"text,omitempty"`
	Offset  int          `json:"offset,omitempty"`
	Turn    *TurnView    `json:"turn,omitempty"`
	Message *MessageView `json:"message,omitempty"`
	// Fresh is set for a run that a fresh retry has started. It repeats the turns of the run before it.
	Fresh  bool            `json:"fresh,omitempty"`
	Result *TaskResult     `json:"result,omitempty"`
	Value  *PublishedValue `json:"value,omitempty"`
	Step   *StepState      `json:"step,omitempty"`
	Cause  CauseKind       `json:"cause,omitempty"`
}

// StepState is what a task's stream says about a step.
type StepState struct {
	// Kind is as in [StepView]. A step that publishes a value has the kind "do".
	Kind   string     `json:"kind" enum:"do,call,sleep,signal,child,select"`
	Status StepStatus `json:"status"`
}

// PublishedValue is a value that a workflow has published.
type PublishedValue struct {
	Name string `json:"name"`
	// Data is masked like the task's result.
	Data json.RawMessage `json:"data"`
	// Version is opaque, and differs for each publication.
	Version string    `json:"version"`
	At      time.Time `json:"at"`
	// Masked says why Data is withheld whole. Its wording may change.
	Masked string `json:"masked,omitempty"`
}

// TaskValue is a task's status, and its latest value of one name if it has one.
type TaskValue struct {
	TaskID protocol.TaskID    `json:"task_id"`
	Status protocol.RunStatus `json:"status"`
	Value  *PublishedValue    `json:"value,omitempty"`
}
