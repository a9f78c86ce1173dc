package store

import (
	"encoding/json"
	"time"
)

// ResumableView describes an open call of a resumable tool. After its first interruption, such a call has the status
// unknown until it ends, even while it works.
type ResumableView struct {
	// Running is set while an attempt is working.
	Running bool `json:"running"`
	// InProgress is set while the call is running or in an ordinary gap between attempts. It is not set if the call keeps
	// failing, needs manual review, or is overdue.
	InProgress bool `json:"in_progress"`
	// Progress is the last value that the call has saved. Under a data policy, it is masked unless it is an integer.
	Progress json.RawMessage `json:"progress,omitempty"`
	// ProgressAt is when that value was stored.
	ProgressAt time.Time `json:"progress_at,omitzero"`
	// ResumesAt is the earliest start of the next attempt, if one is planned.
	ResumesAt time.Time `json:"resumes_at,omitzero"`
	// Failures counts the latest attempts in a row that have ended without progress.
	Failures int `json:"failures,omitempty"`
	// Stopping is set if the run no longer wants the call, which has yet to stop and clean up.
	Stopping bool `json:"stopping,omitempty"`
	// Stopped is set if an operator has stopped the call. It gets no further attempt unless an operator resends it.
	Stopped bool `json:"stopped,omitempty"`
	// InFlightUntil is set while the last attempt of a stopped call may still write, until then at the latest.
	InFlightUntil time.Time `json:"in_flight_until,omitzero"`
	// UndoWaits is set if the undos of the run wait for this call.
	UndoWaits bool `json:"undo_waits,omitempty"`
}
