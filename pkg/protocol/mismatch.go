package protocol

// Mismatch says why a run is blocked. Usually its workflow code no longer fits its journal. It holds no request data.
type Mismatch struct {
	Reason string `json:"reason"`
	// Recorded is the step in the journal, and Requested the one that the code asked for. Recorded is empty if the code is at
	// fault regardless of any recorded step, for example if it has a bug. An operator cannot let such a run continue: it needs
	// corrected code.
	Recorded  string `json:"recorded"`
	Requested string `json:"requested"`
}

func (m Mismatch) String() string {
	if m.Recorded == "" {
		return m.Reason + " (" + m.Requested + ")"
	}
	return m.Reason + " (recorded: " + m.Recorded + "; requested: " + m.Requested + ")"
}

// MismatchDetail says more about a [Mismatch]. An operator's permission to continue names only the mismatch.
type MismatchDetail struct {
	// Fields has the JSON Pointers at which a changed request differs from the recorded one, without their values.
	Fields []string `json:"fields,omitempty"`
	// Sends describes the new call or child that the run would start if it continued.
	Sends string `json:"sends,omitempty"`
	// Skips has the recorded calls and children that the code has not reached, and whose effect exists or still may.
	Skips []SkippedEffect `json:"skips,omitempty"`
	// Repeats is set if the new call appears to be one of Skips, with only the tool's name changed. Continuing would then cause
	// that effect again, so an operator must allow it explicitly.
	Repeats bool `json:"repeats,omitempty"`
	// Unreadable is set if a stored value does not fit the code's type. A run that continues gets an error or an empty field for it.
	Unreadable bool `json:"unreadable,omitempty"`
	// Returned is set if the unreadable value is the result of a tool call. It names the tool and the kind of value, as
	// in "tool pay returned null".
	Returned string `json:"returned,omitempty"`
	// Rejected is the step of a call whose request did not fit its tool's input type. The rejection is recorded, so a
	// rollback does not free the run. The call is sent again only under a higher version.
	Rejected StepID `json:"rejected,omitempty"`
	// Signal is the name of a signal whose data does not fit its type. The run goes on when a signal of that name fits. A run that is
	// continued drops the misfit.
	Signal string `json:"signal,omitempty"`
	// Crashed is set if the run has used up its attempts, and a worker died or stalled during them. Unless Retrying is set,
	// the run waits until an operator continues it.
	Crashed bool `json:"crashed,omitempty"`
	// Retrying is set if the run has used up its attempts, and is still retried because its failure could start an undo.
	Retrying bool `json:"retrying,omitempty"`
	// Error and Traceback describe a bug in the code, or the last error of a retrying run. They can quote values, so
	// data rules apply to them.
	Error     string `json:"error,omitempty"`
	Traceback string `json:"traceback,omitempty"`
}

// SkippedEffect is a recorded call or child. A child has only StepID and TaskID.
type SkippedEffect struct {
	StepID      StepID          `json:"step_id"`
	OperationID OperationID     `json:"operation_id,omitempty"`
	Tool        string          `json:"tool,omitempty"`
	Status      OperationStatus `json:"status,omitempty"`
	TaskID      TaskID          `json:"task_id,omitempty"`
}

func (e SkippedEffect) String() string {
	if e.TaskID != "" {
		return "child " + string(e.TaskID)
	}
	return e.Tool + " " + string(e.OperationID) + " (" + string(e.Status) + ")"
}
