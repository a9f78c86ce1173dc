package replay

import (
	"encoding/json"
	"time"

	"github.com/leasehold/leasehold/internal/vocab"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/workflow"
)

// ExportFormat is the Format that this release reads.
const ExportFormat = 1

// Export is one run as the SQL function export_run writes it.
type Export struct {
	Format     int             `json:"format"`
	RunID      protocol.RunID  `json:"run_id"`
	TaskID     protocol.TaskID `json:"task_id"`
	Tenant     string          `json:"tenant_id"`
	Workflow   string          `json:"workflow"`
	Input      json.RawMessage `json:"input"`
	Checkpoint json.RawMessage `json:"checkpoint"`
	ExportedAt time.Time       `json:"exported_at"`
	Awaiting   []string        `json:"awaiting"`
	Journal    []struct {
		RunID     protocol.RunID  `json:"run_id"`
		Kind      string          `json:"kind"`
		Step      protocol.StepID `json:"step_id"`
		Payload   json.RawMessage `json:"payload"`
		CreatedAt time.Time       `json:"created_at"`
	} `json:"journal"`
	Operations []struct {
		ID        protocol.OperationID     `json:"operation_id"`
		RunID     protocol.RunID           `json:"run_id"`
		Step      protocol.StepID          `json:"step_id"`
		Version   protocol.EffectVersion   `json:"effect_version"`
		Tool      string                   `json:"tool_name"`
		Digest    string                   `json:"request_digest"`
		Status    protocol.OperationStatus `json:"status"`
		RemoteID  string                   `json:"remote_id"`
		Result    json.RawMessage          `json:"result"`
		Amended   protocol.EffectVersion   `json:"amended_version"`
		CreatedAt time.Time                `json:"created_at"`
		Reason    string                   `json:"reason"`
		UpdatedAt time.Time                `json:"updated_at"`

		Repeats        protocol.OperationID `json:"repeats"`
		Waited         bool                 `json:"waited"`
		AmendedRequest json.RawMessage      `json:"amended_request"`
		ToolError      string               `json:"tool_error"`
		Settled        bool                 `json:"settled"`
		Undecided      bool                 `json:"undecided"`
		Comparison     protocol.Comparison  `json:"comparison"`
		ChangedBy      protocol.OperationID `json:"changed_by"`
	} `json:"operations"`
}

// State returns what a worker would replay the run from.
func (x Export) State() workflow.State {
	s := workflow.State{
		RunID: x.RunID, TaskID: x.TaskID, Tenant: x.Tenant, Attempt: 1, Input: x.Input, Checkpoint: x.Checkpoint, Now: x.ExportedAt,
		Awaiting: x.Awaiting,
	}
	for _, e := range x.Journal {
		if e.Kind == vocab.RunCheckpoint {
			s.Checkpoints = append(s.Checkpoints, workflow.CheckpointEntry{Payload: e.Payload, After: len(s.Journal)})
		} else {
			s.Journal = append(s.Journal, workflow.Entry{Step: e.Step, Payload: e.Payload, CreatedAt: e.CreatedAt, RunID: e.RunID})
		}
	}
	for _, op := range x.Operations {
		if string(op.AmendedRequest) == "null" {
			op.AmendedRequest = nil
		}
		s.Operations = append(s.Operations, workflow.Operation(op))
	}
	return s
}
