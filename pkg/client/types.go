package client

import (
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// The types that submitting, signalling and waiting need. With them, an application imports only
// this package.
type (
	// TaskID is the id that an application chooses for a task.
	TaskID = protocol.TaskID
	// NewTask is the definition of a task.
	NewTask = store.NewTask
	// CreatedTask is the result of creating a task.
	CreatedTask = store.CreatedTask
	// Signal is a message for a task, and optionally the task to start first.
	Signal = store.Signal
	// SentSignal is the result of sending a signal.
	SentSignal = store.SentSignal
	// TaskEvent is an event of [Client.TaskEvents].
	TaskEvent = store.TaskEvent
	// NewSchedule defines a schedule for [Client.CreateSchedule].
	NewSchedule = store.NewSchedule
	// Actor has the reason that a [Client] sends for the audit log.
	Actor = store.Actor
	// FieldError names an invalid field. It matches [ErrInvalid].
	FieldError = protocol.FieldError
)

// The errors of submitting, signalling and waiting. They are the same values as in package protocol.
var (
	// ErrInvalid means that a field is invalid.
	ErrInvalid = protocol.ErrInvalid
	// ErrNotFound means that the task does not exist, or is not committed yet.
	ErrNotFound = protocol.ErrNotFound
	// ErrTaskConflict means that the task id exists with a different definition.
	ErrTaskConflict = protocol.ErrTaskConflict
	// ErrConflict means that a signal's key was used with other data, or its question is not open.
	ErrConflict = protocol.ErrConflict
	// ErrTerminal means that the task has ended.
	ErrTerminal = protocol.ErrTerminal
	// ErrNotAllowed means that the run has too many unreceived signals of one name, or that
	// an agent does not take the message.
	ErrNotAllowed = protocol.ErrNotAllowed
	// ErrBusy means that another transaction held a lock for too long. Retry later.
	ErrBusy = protocol.ErrBusy
	// ErrGateClosed means that the database refuses writes, as during a failover. Retry later.
	ErrGateClosed = protocol.ErrGateClosed
	// ErrOutcomeUnknown means that the response was lost, and the write may have been applied.
	ErrOutcomeUnknown = protocol.ErrOutcomeUnknown
)
