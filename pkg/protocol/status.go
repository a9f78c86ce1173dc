package protocol

// RunStatus is the state of a run. See [RunStatus.CanBecome] for its transitions.
type RunStatus string

// The states of a run.
const (
	RunPending   RunStatus = "pending"
	RunRunning   RunStatus = "running"
	RunSucceeded RunStatus = "succeeded"
	RunFailed    RunStatus = "failed"
	RunCancelled RunStatus = "cancelled"
)

// RunStatuses lists every state of a run.
func RunStatuses() []RunStatus {
	return []RunStatus{RunPending, RunRunning, RunSucceeded, RunFailed, RunCancelled}
}

// Terminal reports whether s is a final state.
func (s RunStatus) Terminal() bool {
	return s == RunSucceeded || s == RunFailed || s == RunCancelled
}

// CanBecome reports whether a run may change from s to the given state. Running to running is allowed, for the writes that
// record a step, register calls, save a checkpoint or park the run.
func (s RunStatus) CanBecome(to RunStatus) bool {
	switch s {
	case RunPending:
		return to == RunRunning || to == RunCancelled
	case RunRunning:
		return to == RunRunning || to == RunSucceeded || to == RunFailed || to == RunCancelled
	case RunSucceeded, RunFailed, RunCancelled:
		return false
	}
	return false
}

// OperationStatus is the state of an operation.
type OperationStatus string

// The states of an operation.
const (
	OperationPrepared    OperationStatus = "prepared"
	OperationDispatching OperationStatus = "dispatching"
	OperationUnknown     OperationStatus = "unknown"
	OperationSucceeded   OperationStatus = "succeeded"
	OperationFailedFinal OperationStatus = "failed_final"
	OperationCancelled   OperationStatus = "cancelled"
)

// OperationStatuses lists every state of an operation.
func OperationStatuses() []OperationStatus {
	return []OperationStatus{
		OperationPrepared, OperationDispatching, OperationUnknown,
		OperationSucceeded, OperationFailedFinal, OperationCancelled,
	}
}

// Final reports whether s is a final state. [OperationUnknown] is not final.
func (s OperationStatus) Final() bool {
	return s == OperationSucceeded || s == OperationFailedFinal || s == OperationCancelled
}

// CanBecome reports whether an operation may change from s to the given state. No
// state returns to prepared. An unknown operation stays unknown during a resend
// and can only move to a final state.
func (s OperationStatus) CanBecome(to OperationStatus) bool {
	switch s {
	case OperationPrepared:
		return to == OperationDispatching || to == OperationCancelled
	case OperationDispatching:
		return to == OperationUnknown || to == OperationSucceeded || to == OperationFailedFinal
	case OperationUnknown:
		return to == OperationUnknown || to == OperationSucceeded || to == OperationFailedFinal
	case OperationSucceeded, OperationFailedFinal, OperationCancelled:
		return false
	}
	return false
}
