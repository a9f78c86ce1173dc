package worker

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// journalState is what a session knows about its run's journal.
type journalState struct {
	// current is the revision that the next write expects. It is atomic because the heartbeat and the drain log it.
	// Invariant: its value always comes from the database, in the result of the acquisition, a read or a write.
	current atomic.Int64
	// prefetch is the read that was started at the acquisition. It is nil once used, and for a
	// cached execution.
	prefetch *runRead
	// lastPark is the park that preceded this session. It is zero if the run has made progress
	// since, or if the journal was not read.
	lastPark parkRecord
	// wrote is set by the first accepted write other than a retry. Metrics.TakenOver measures the time until that write.
	wrote bool
	// progressed is set by the first accepted write that resets the run's attempts.
	progressed bool
	// unconfirmed is set if the outcome of a write stayed unknown.
	// Invariant: such a session does not release its lease when it ends. The lease expires.
	unconfirmed bool
	// bufferRefused is set once the database has refused buffered entries. The session's next
	// execution buffers nothing.
	bufferRefused bool
}

func (j *journalState) revision() protocol.Revision { return protocol.Revision(j.current.Load()) }

func (j *journalState) setRevision(r protocol.Revision) { j.current.Store(int64(r)) }

// isProgress reports whether a journal entry resets the run's attempts.
func isProgress(kind store.WriteKind, step protocol.StepID) bool {
	return kind == store.WriteStep || kind == store.WritePlan || kind == store.WriteEvent || isNewCheckpoint(kind, step)
}

// keepsAttempts reports whether w is a step that is marked as no progress. The pauses between attempts then keep growing.
func keepsAttempts(w store.Write) bool {
	if w.Kind != store.WriteStep || !bytes.Contains(w.Payload, []byte(`"no_progress"`)) {
		return false
	}
	_, err := protocol.Lookup(w.Payload, "/no_progress")
	return err == nil
}

// isNewCheckpoint reports whether a journal entry is a checkpoint that is not a repeat from a
// replay. The stored format marks a repeat by its step id.
func isNewCheckpoint(kind store.WriteKind, step protocol.StepID) bool {
	return kind == store.WriteCheckpoint && step != store.RepeatedCheckpoint
}

// stateOf converts a stored run to the state from which its workflow replays.
func stateOf(rs *store.RunState) workflow.State {
	state := workflow.State{
		RunID:      rs.RunID,
		TaskID:     rs.TaskID,
		Tenant:     rs.Tenant,
		Attempt:    rs.Attempt,
		Input:      rs.Input,
		Checkpoint: rs.Checkpoint,
		Allowed:    rs.Allowed,
		Now:        rs.ReadAt,
		Age:        rs.ReadAt.Sub(rs.CreatedAt),
	}
	var lastPark json.RawMessage
	for _, e := range rs.Journal {
		switch kind := store.WriteKind(e.Kind); {
		case kind == store.WriteStep || kind == store.WritePlan || kind == store.WriteNote || kind == store.WriteEvent:
			state.Journal = append(state.Journal, workflow.Entry{Step: e.StepID, Payload: e.Payload, CreatedAt: e.CreatedAt, RunID: e.RunID})
			lastPark = nil
		case kind == store.WritePark && bytes.Contains(e.Payload, []byte(`"events"`)):
			lastPark = e.Payload
		case isNewCheckpoint(kind, e.StepID):
			state.Checkpoints = append(state.Checkpoints, workflow.CheckpointEntry{Payload: e.Payload, After: len(state.Journal)})
		}
	}
	if park := (parkRecord{}); lastPark != nil && json.Unmarshal(lastPark, &park) == nil {
		state.Awaiting = park.Events
	}
	state.Operations = operationsOf(slices.Collect(maps.Values(rs.Operations)))
	return state
}

func operationsOf(ops []store.Operation) []workflow.Operation {
	out := make([]workflow.Operation, len(ops))
	for i, op := range ops {
		out[i] = workflow.Operation{
			ID: op.ID, RunID: op.RunID, Step: op.StepID, Version: op.EffectVersion,
			Tool: op.Tool, Digest: op.Digest, Status: op.Status, Amended: op.Amended,
			RemoteID: op.RemoteID, Result: op.Result, CreatedAt: op.CreatedAt, UpdatedAt: op.UpdatedAt, Reason: op.Reason,
			Repeats: op.Repeats, Waited: op.Waited, AmendedRequest: op.AmendedRequest, ToolError: op.ToolError, Settled: op.Settled,
			Undecided: op.Undecided, Comparison: op.Comparison, ChangedBy: op.ChangedBy,
		}
	}
	return out
}
