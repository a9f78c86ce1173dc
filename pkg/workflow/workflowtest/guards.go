package workflowtest

import (
	"encoding/json"

	"github.com/leasehold/leasehold/internal/engine"
	"github.com/leasehold/leasehold/internal/hosted/hosting"
	"github.com/leasehold/leasehold/internal/replay/dryrun"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// The methods in this file say how the test kit differs from a worker.
var (
	_ workflow.Backend                                    = backend{}
	_ engine.Backend[workflow.Record, workflow.Operation] = backend{}
)

// FailureMayUndo answers as a worker does. A run that stays blocked fails the test.
func (b backend) FailureMayUndo() bool { return b.env.hasUndosAtStake() }

// IsLastAttempt is false, because any concurrent use fails the test.
func (backend) IsLastAttempt() bool { return false }

// InputType is nil unless the test has passed the tool to UseTools.
func (b backend) InputType(tool string) engine.InputType { return b.env.tool(tool).input }

// BlocksOnRenamedCall is false, because the code does not change during a test.
func (backend) BlocksOnRenamedCall() bool { return false }

// HasTool is true, because a missing stub is reported when it is called.
func (backend) HasTool(string) bool { return true }

// StopsRepeats is false. Package workflow calls it only for Python workflows, which this package does not run.
func (backend) StopsRepeats(string) bool { return false }

// CheckRequest accepts every request, because a stub has no input schema.
func (backend) CheckRequest(_, signature string, _ json.RawMessage, _ bool) (engine.Fit, error) {
	return engine.Fit{Signature: signature}, nil
}

// RecordedRequest is nil, so a mismatch does not name the fields that differ.
func (backend) RecordedRequest(protocol.OperationID) (json.RawMessage, error) { return nil, nil }

// ProtectedFields is nil, because a stub has no data rules.
func (backend) ProtectedFields(string) []string { return nil }

// ObserveDryRun does nothing, because this backend makes no dry run.
func (backend) ObserveDryRun(dryrun.Progress) {}

// Host is nil, because the kit runs only Go workflows.
func (backend) Host() hosting.Worker { return nil }

// Worker is nil, because the kit has no leases.
func (backend) Worker() engine.Worker[workflow.Record, workflow.Operation] { return nil }

// A resumable tool differs from one under a dispatcher and a reconciler in these ways:
//
//   - An attempt takes no virtual time, so nothing else happens during it. A Cancellation ends WhileWanted at once, but reaches the
//     runs only when the function has returned. Env.Cancel takes effect before an attempt or between two.
//   - No claim expires, so attempts never overlap. Test a function's fencing by calling it directly.
//   - A Crash loses one saved value, and not those of ten seconds. The function still returns, and runs its deferred calls.
//   - A call that needs an operator gets no further attempt, although a reconciler goes on trying unless the call keeps crashing.
//   - Progress need not be an integer, because a tool has no data policy here.
