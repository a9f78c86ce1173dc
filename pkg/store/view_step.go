package store

import (
	"encoding/json"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// StepStatus is the state of a step.
type StepStatus string

// The states of a step.
const (
	StepNotStarted StepStatus = "not_started" // only a plan knows its steps in advance
	StepBuffered   StepStatus = "buffered"    // signals that no step has received
	StepWaiting    StepStatus = "waiting"
	StepRunning    StepStatus = "running"
	StepRetrying   StepStatus = "retrying"
	StepUnknown    StepStatus = "unknown"
	StepSucceeded  StepStatus = "succeeded"
	StepFailed     StepStatus = "failed"
	StepCancelled  StepStatus = "cancelled"
)

// StepStatuses returns all states of a step.
func StepStatuses() []StepStatus {
	return []StepStatus{StepSucceeded, StepFailed, StepUnknown, StepRetrying, StepRunning, StepWaiting, StepCancelled, StepBuffered, StepNotStarted}
}

// StepView is a step of a run, as the CLI, the API and the console show it.
type StepView struct {
	// Number is the position among all steps of the run, from 1.
	Number int             `json:"number"`
	StepID protocol.StepID `json:"step_id,omitempty"`
	// Kind is do, call, sleep, signal, child, select, continue_as_new or attempt. One step of the kind attempt stands
	// for consecutive executions of the workflow that each returned an error. The kinds continue_as_new and attempt
	// have no StepID. In older journals, a signal step may have no StepID until the signal is received.
	Kind string `json:"kind" enum:"do,call,sleep,signal,child,select,continue_as_new,attempt"`
	// Target is the tool of a call, the name of a signal or the workflow of a child.
	Target string     `json:"target,omitempty"`
	Status StepStatus `json:"status"`
	// Detail explains the status. Its wording may change.
	Detail     string    `json:"detail,omitempty"`
	StartedAt  time.Time `json:"started_at,omitzero"`
	FinishedAt time.Time `json:"finished_at,omitzero"`
	// DurationMS is the time so far if the step has not finished.
	DurationMS int64 `json:"duration_ms"`
	Attempts   int   `json:"attempts,omitempty"`
	// NextRetryAt is the time of the next attempt, or of the next check of an unknown operation.
	NextRetryAt time.Time `json:"next_retry_at,omitzero"`
	// WakeAt is when a waiting step's timer expires.
	WakeAt time.Time       `json:"wake_at,omitzero"`
	Output json.RawMessage `json:"output,omitempty"`
	// OutputOmitted reports an output that is too large for a list. Query the step by its id.
	OutputOmitted bool   `json:"output_omitted,omitempty"`
	Error         string `json:"error,omitempty"`
	// OperationID is the latest operation of a call.
	OperationID protocol.OperationID `json:"operation_id,omitempty"`
	// NeedsApproval is set while that operation awaits approval.
	NeedsApproval bool `json:"needs_approval,omitempty"`
	// InProgress is set while that operation is a job that its service has accepted, or a resumable call that goes
	// on after an interruption. Status is then unknown.
	InProgress bool `json:"in_progress,omitempty"`
	// Resumable is set while that operation is a call of a resumable tool that has been sent and has not ended.
	Resumable *ResumableView `json:"resumable,omitempty"`
	// TaskID is the task of a child.
	TaskID protocol.TaskID `json:"task_id,omitempty"`
	// RunID is the latest run of a child, or the run that continues this one.
	RunID *protocol.RunID `json:"run_id,omitempty"`
	// Question is set while a signal step waits for an operator's answer.
	Question *protocol.Question `json:"question,omitempty"`
	// FromRun is the earlier run that executed the step, if this run resumes it.
	FromRun *protocol.RunID `json:"from_run,omitempty"`
	// Turn is set if the step is a model call.
	Turn *TurnView `json:"turn,omitempty"`
	// Message is set if the step has received a user's message in a conversation.
	Message *MessageView `json:"message,omitempty"`
}

// MessageView is a user's message in an agent's transcript. Its text is not escaped.
type MessageView struct {
	// Turn is the number of the turn that answers it.
	Turn int    `json:"turn"`
	Text string `json:"text,omitempty"`
	// Images is the number of its images.
	Images int `json:"images,omitempty"`
	// End reports that it ends the conversation.
	End bool `json:"end,omitempty"`
	// Interrupt reports that it was sent as an interrupt.
	Interrupt bool `json:"interrupt,omitempty"`
	// Key is the key of its signal. Only a [TaskEvent] has it.
	Key string `json:"key,omitempty"`
}

// TurnView is one model call in an agent's transcript. Its texts come from the model and are not escaped.
type TurnView struct {
	// Number is the turn's number, starting at 1. Failed model calls and compactions have the number of the next reply.
	// In a [TaskEvent], Number is 0 unless the workflow is the built-in agent.
	Number int    `json:"number"`
	Text   string `json:"text,omitempty"`
	// Final reports that Text is the agent's answer to the prompt or to the last message.
	Final bool `json:"final,omitempty"`
	// Fallback names the model that was called in place of the task's.
	Fallback string `json:"fallback,omitempty"`
	// Reasoning is the model's reasoning, if the provider returned it as text.
	Reasoning string `json:"reasoning,omitempty"`
	// Note says why the call has no ordinary reply. Its wording may change.
	Note         string `json:"note,omitempty"`
	InputTokens  int    `json:"input_tokens"`
	OutputTokens int    `json:"output_tokens"`
	// CachedTokens are part of InputTokens, and ReasoningTokens of OutputTokens.
	CachedTokens    int `json:"cached_tokens,omitempty"`
	ReasoningTokens int `json:"reasoning_tokens,omitempty"`
	// Estimated reports that the server did not count the tokens.
	Estimated bool           `json:"estimated,omitempty"`
	Calls     []TurnCallView `json:"calls,omitempty"`
}

// TurnCallView is a call that a model requested.
type TurnCallView struct {
	// StepID names the step that has the result. It is empty if the call was refused. It is also empty if the call's step
	// is not known, and Status then has no meaning.
	StepID protocol.StepID `json:"step_id,omitempty"`
	// Name is the tool or sub-agent.
	Name      string          `json:"name"`
	Arguments json.RawMessage `json:"arguments,omitempty"`
	// Status is that of the step. In a [TaskEvent], it is that of the moment when the turn was stored.
	Status StepStatus `json:"status"`
	// Error says why the call was refused.
	Error string `json:"error,omitempty"`
	// AmendedArguments are what an operator put in the place of Arguments.
	AmendedArguments json.RawMessage `json:"amended_arguments,omitempty"`
}

// StepQuery selects steps of a run. Zero fields match everything.
type StepQuery struct {
	// StepID selects one step, with its output of any size.
	StepID protocol.StepID
	Status StepStatus
	// After is the Number of the last step of the previous page.
	After int
	// Limit is the page size: 200 by default, and at most 1,000 in the API.
	Limit int
}

// StepPage is a page of steps in journal order.
type StepPage struct {
	Steps []StepView
	// Counts has the number of steps in each state, for the whole run.
	Counts map[StepStatus]int
	// More reports that further steps match.
	More bool
}

// Total returns the number of steps in the whole run.
func (p StepPage) Total() (n int) {
	for _, count := range p.Counts {
		n += count
	}
	return n
}
