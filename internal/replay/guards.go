package replay

import (
	"encoding/json"

	"github.com/leasehold/leasehold/internal/engine"
	"github.com/leasehold/leasehold/internal/hosted/hosting"
	"github.com/leasehold/leasehold/internal/replay/dryrun"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// The methods in this file say how a replay differs from a worker.

// FailureMayUndo is false, so that every error is returned to the replay's caller, which decides what it means.
func (ReadOnly) FailureMayUndo() bool { return false }

// BlocksOnRenamedCall is false, because a replay ends at any new call, and reports the skipped ones.
func (ReadOnly) BlocksOnRenamedCall() bool { return false }

// IsLastAttempt is false, because a replay uses no attempt.
func (ReadOnly) IsLastAttempt() bool { return false }

// InputType is nil, because a replay makes no new call whose request would need checking.
func (ReadOnly) InputType(string) engine.InputType { return nil }

// HasTool is true, because a replay has no configuration.
func (ReadOnly) HasTool(string) bool { return true }

// StopsRepeats is false, because a replay has no configuration.
func (ReadOnly) StopsRepeats(string) bool { return false }

// CheckRequest accepts every request, because a replay makes no new call.
func (ReadOnly) CheckRequest(_, signature string, _ json.RawMessage, _ bool) (engine.Fit, error) {
	return engine.Fit{Signature: signature}, nil
}

// Worker is nil, because a replay holds no lease.
func (ReadOnly) Worker() engine.Worker[workflow.Record, workflow.Operation] { return nil }

// Offline is the backend of [Verify]. It knows only one run's state, whereas `run check` can read the database.
type Offline struct{ ReadOnly }

// WriterShape is nil, because the type that wrote an input or a child's result is recorded in another run, which Verify cannot read.
func (Offline) WriterShape(protocol.TaskID) ([]string, error) { return nil, nil }

// RecordedRequest is nil, because a run's state has only the digests of its requests.
func (Offline) RecordedRequest(protocol.OperationID) (json.RawMessage, error) { return nil, nil }

// ProtectedFields is nil, because no request is compared.
func (Offline) ProtectedFields(string) []string { return nil }

// ObserveDryRun does nothing, because Verify needs only the outcome.
func (Offline) ObserveDryRun(dryrun.Progress) {}

// Host is nil, because Verify runs only Go workflows.
func (Offline) Host() hosting.Worker { return nil }
